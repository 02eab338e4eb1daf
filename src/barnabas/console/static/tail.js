// The live tail. While it is paused or its tab is hidden, it has no connection, and the console reads nothing for it.

import { showColumns } from "./columns.js";

const MAX_ROWS = 200;
const byId = (id) => document.getElementById(id);
const tail = byId("tail");
let source = null;
let isWanted = true;
let columns = [];
let shown = 0;
let skipped = 0;

function setState(text, tone) {
  Object.assign(byId("state"), { textContent: text, className: `badge ${tone}` });
  byId("pause").textContent = isWanted ? "Pause" : "Resume";
}

function setTrouble(text) {
  Object.assign(byId("trouble"), { textContent: text, hidden: !text });
}

function receive(news) {
  const rows = byId("rows");
  columns = news.columns;
  showColumns(columns, news.offered);
  if (news.skipped) {
    const row = Object.assign(rows.insertRow(0), { className: "skipped" });
    const textContent = `${news.skipped.toLocaleString("en")} offsets skipped: more arrived than the tail shows.`;
    Object.assign(row.insertCell(), { colSpan: 5 + columns.length, textContent });
  }
  const fresh = document.createElement("template");
  fresh.innerHTML = news.rows; // the server has escaped it, as it does for every page
  shown += fresh.content.children.length;
  skipped += news.skipped;
  rows.prepend(...fresh.content.children);
  while (rows.children.length > MAX_ROWS) rows.lastElementChild.remove();
  tail.dataset.position = news.position;
  byId("records").hidden = !rows.children.length;
  byId("waiting").hidden = rows.children.length > 0;
  const counts = [`${shown.toLocaleString("en")} received`, `${skipped.toLocaleString("en")} skipped`];
  byId("counts").textContent = counts.slice(0, skipped ? 2 : 1).join(", ");
  setTrouble(news.trouble);
}

function fail(text) {
  isWanted = false;
  update();
  setState("stopped", "bad");
  setTrouble(text);
}

function update() {
  source?.close();
  source = null;
  if (!isWanted || document.hidden) return setState("paused", "warn");
  const url = new URL(tail.dataset.events, location.href);
  url.searchParams.set("after", tail.dataset.position);
  for (const name of columns) url.searchParams.append("shown", name);
  source = new EventSource(url);
  setState("connecting", "plain");
  source.addEventListener("open", () => setState("live", "ok"));
  source.addEventListener("message", ({ data }) => receive(JSON.parse(data)));
  source.addEventListener("failed", ({ data }) => fail(data));
  // The browser would connect again by itself, but with the old position.
  source.addEventListener("error", () => fail("The connection was lost. Resume, or load the page again."));
}

if (tail) {
  tail.hidden = false;
  byId("pause").addEventListener("click", () => {
    isWanted = !isWanted;
    update();
  });
  // A record that is being read should not move away.
  byId("rows").addEventListener("click", ({ target }) => {
    if (isWanted && target.closest("summary")) byId("pause").click();
  });
  document.addEventListener("visibilitychange", () => isWanted && update());
  update();
}
