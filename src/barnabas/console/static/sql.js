// The SQL editor. EventSource cannot post, so this reads the events of a result by itself.

import { complete, element, highlight, insert } from "./sql-input.js";

const byId = (id) => document.getElementById(id);
const editor = byId("editor");
const text = byId("statements");
const latest = {};
let running = null;
let shape = null;

/** The body of the answer, or null if the console is gone or the session has ended. With `fields` it posts. */
async function ask(path, fields) {
  const post = fields && { method: "POST", body: new URLSearchParams({ ...fields, _token: editor.elements._token.value }) };
  const response = await fetch(`${editor.dataset.base}/${path}`, { ...post, redirect: "manual" }).catch(() => null);
  return response?.ok ? response.text().catch(() => null) : null;
}

async function load(id, query = "", fields) {
  const own = (latest[id] = ask(id + query, fields));
  const html = await own;
  if (own === latest[id]) byId(id).innerHTML = html ?? "<p>The console does not answer. Load the page again.</p>";
}

const rowsText = (count) => `${count.toLocaleString("en")} ${count === 1 ? "row" : "rows"}`;

function save(parts, name) {
  const href = URL.createObjectURL(new Blob(parts));
  Object.assign(element("a", ""), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
  byId("counts").append(` in ${name}`);
  setState("exported", "plain");
}

/** Add a statement and select it, so that the next run takes only that. */
function recall(statement) {
  const end = text.value.length;
  if (!text.value.includes(statement)) insert(text, (end ? "\n\n" : "") + statement, end, end);
  const start = text.value.lastIndexOf(statement);
  text.focus();
  text.setSelectionRange(start, start + statement.length);
}

function setState(name, tone, isRunning = false) {
  Object.assign(byId("state"), { textContent: name, className: `badge ${tone}`, hidden: false });
  byId("stop").hidden = !isRunning;
}

function fail(message, offset) {
  setState("failed", "bad");
  Object.assign(byId("trouble"), { textContent: message, hidden: false });
  const place = /^line (\d+), column (\d+)/.exec(message);
  if (!place) return;
  const before = text.value.slice(offset).split("\n").slice(0, place[1] - 1);
  const at = offset + before.reduce((sum, line) => sum + line.length + 1, 0) + (place[2] - 1);
  text.focus();
  text.setSelectionRange(at, at); // a selection would be all that the next run takes
}

const alignment = (index) => (/^(INTEGER|BIGINT|DOUBLE|DECIMAL)/.test(shape.columns[index][1]) ? "num" : "");

function showColumns(found) {
  shape = found;
  byId("columns").replaceChildren(
    ...shape.columns.map(([name, type], index) => {
      const heading = Object.assign(element("th", name, alignment(index)), { scope: "col", title: type });
      heading.append(element("small", type === "TIMESTAMP" ? "TIMESTAMP, UTC" : type));
      return heading;
    }),
  );
  byId("results").hidden = false;
  byId("counts").textContent = "0 rows";
  if (shape.live) setState("live", "ok", true);
}

function showRows({ rows, count }) {
  const body = byId("rows");
  for (const { cells, deleted } of rows) {
    const row = element("tr", "", deleted ? "deleted" : "");
    const missing = deleted ? "deleted" : "null";
    row.append(...cells.map((cell, at) => element("td", cell ?? missing, `${alignment(at)} ${cell === null ? "null" : ""}`)));
    if (shape.live) body.prepend(row);
    else body.append(row);
  }
  while (body.children.length > editor.dataset.most) body.lastElementChild.remove();
  const order = shape.live && count > 1 ? ", the newest first" : "";
  byId("counts").textContent = rowsText(count) + order;
}

/** Go to the preview, with only the text that was selected. */
function preview(statements) {
  const whole = text.value;
  text.value = statements;
  editor.submit();
  text.value = whole;
  byId("state").hidden = byId("stop").hidden = true;
}

async function* eventsOf(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let begun = "";
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    const whole = (begun + piece.value).split("\n\n");
    begun = whole.pop();
    for (const [first, ...lines] of whole.map((each) => each.split("\n"))) {
      yield [first.slice("event: ".length), lines.map((line) => line.slice("data: ".length)).join("\n")];
    }
  }
}

async function run(format) {
  running?.abort();
  const own = (running = new AbortController());
  const offset = text.selectionStart < text.selectionEnd ? text.selectionStart : 0;
  const statements = text.value.slice(text.selectionStart, text.selectionEnd) || text.value;
  const body = new URLSearchParams(new FormData(editor));
  body.set("statements", statements);
  body.set("draft", text.value);
  body.set("export", format);
  const parts = [];
  let isRemembered = false;
  for (const id of ["rows", "report", "counts", "notes"]) byId(id).replaceChildren();
  byId("results").hidden = byId("trouble").hidden = true;
  byId("outcome")?.remove();
  setState("running", "info", true);
  try {
    const response = await fetch(`${editor.dataset.base}/results`, { method: "POST", body, signal: own.signal });
    if (!response.headers.get("content-type")?.startsWith("text/event-stream")) {
      return fail("The console has refused the request. Load the page again.");
    }
    for await (const [name, data] of eventsOf(response)) {
      if (own.signal.aborted) return;
      if (name === "columns") showColumns(JSON.parse(data));
      if (name === "rows") showRows(JSON.parse(data));
      if (name === "report") byId("report").innerHTML = data; // the server has escaped it, as it does for every page
      if (name === "change") return preview(statements);
      if (!isRemembered) load("history");
      isRemembered = true;
      if (name === "note") byId("notes").append(element("p", data, "notice warn"));
      if (name === "part") {
        const part = JSON.parse(data);
        parts.push(part.text);
        byId("counts").textContent = rowsText(part.count);
      }
      if (name === "save") return save(parts, data);
      if (name === "failed") return fail(data, offset);
      if (name === "end") {
        if (data) byId("counts").append(`. ${data}`);
        return setState("done", "plain");
      }
    }
    fail("The connection was lost.");
  } catch (error) {
    if (!own.signal.aborted) fail(`The connection was lost: ${error.message}`);
  }
}

if (editor) {
  highlight(text, byId("colours"));
  complete(text, byId("colours"), byId("choices"), async (fields) => JSON.parse(await ask("completions", fields)));
  load("sources");
  load("history");
  byId("source-filter").addEventListener("input", ({ target }) => load("sources", `?${new URLSearchParams({ q: target.value })}`));
  document.querySelector(".workbench aside").addEventListener("click", ({ target }) => {
    const button = target.closest("button");
    if (button?.id === "forget") load("history", "", {});
    else if (button?.dataset.insert) insert(text, button.dataset.insert);
    else if (button) recall(button.dataset.recall || button.firstChild.textContent);
  });
  text.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) editor.requestSubmit();
  });
  editor.addEventListener("submit", (event) => {
    event.preventDefault();
    run(event.submitter?.value ?? "");
  });
  byId("stop").addEventListener("click", () => {
    running.abort();
    setState("stopped", "warn");
  });
}
