// What every page gains from a script: live parts, the time zone, copy buttons, the theme, and "/" for the filter.

// The server writes and reads all times. Unless the user has chosen a zone, it gets the browser's.
function tellZone() {
  const isTold = () => /(^|; )barnabas-zone=/.test(document.cookie);
  if (isTold()) return;
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  document.cookie = `barnabas-zone=${encodeURIComponent(zone)}; path=/; samesite=lax`;
  const shown = document.querySelector("#zone[data-repeatable]");
  if (shown && shown.textContent !== zone && isTold()) location.reload();
}

// An element with an id and data-live="5" is replaced every five seconds, by its twin from the same address.

function isInUse(element) {
  const selection = getSelection();
  const focus = document.activeElement;
  if (!selection.isCollapsed && element.contains(selection.anchorNode)) return true;
  return element.contains(focus) && focus.matches("input, select, textarea");
}

const FOCUSABLE = "a, button, summary, [tabindex]";

function replace(old, fresh) {
  const all = (root, selector) => [...root.querySelectorAll(selector)];
  const focused = all(old, FOCUSABLE).indexOf(document.activeElement);
  const opened = all(old, "details").map((each) => each.open);
  const scrolled = all(old, "[tabindex]").map((each) => [each.scrollLeft, each.scrollTop]);
  all(fresh, "details").forEach((each, index) => (each.open = opened[index] ?? each.open));
  old.replaceWith(fresh);
  all(fresh, "[tabindex]").forEach((each, index) => each.scrollTo(...(scrolled[index] ?? [0, 0])));
  all(fresh, FOCUSABLE)[focused]?.focus({ preventScroll: true });
}

async function refresh() {
  const response = await fetch(location.href, { headers: { "X-Console-Refresh": "1" } }).catch(() => null);
  if (response?.status === 204) return location.reload(); // the login has ended
  const text = response?.ok ? await response.text().catch(() => null) : null;
  const stale = document.getElementById("stale");
  stale.textContent = "This page could not be brought up to date. It shows older figures.";
  stale.hidden = text !== null;
  if (text === null) return;
  const page = new DOMParser().parseFromString(text, "text/html");
  for (const old of document.querySelectorAll("[data-live][id]")) {
    const fresh = page.getElementById(old.id);
    if (!fresh) return location.reload();
    if (old.isConnected && !isInUse(old)) replace(old, fresh);
  }
}

async function keepLive() {
  for (;;) {
    const pauses = [...document.querySelectorAll("[data-live][id]")].map((each) => Number(each.dataset.live) || 5);
    if (!pauses.length) return;
    await new Promise((resolve) => setTimeout(resolve, 1000 * Math.min(...pauses)));
    if (!document.hidden) await refresh();
  }
}

async function copy(button) {
  const code = button.parentElement.querySelector("pre");
  try {
    await navigator.clipboard.writeText(code.textContent);
    button.textContent = "Copied";
    setTimeout(() => (button.textContent = "Copy"), 1500);
  } catch {
    getSelection().selectAllChildren(code); // without TLS, browsers keep the clipboard from us
  }
}

function switchTheme() {
  const root = document.documentElement;
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const theme = (root.dataset.theme || system) === "dark" ? "light" : "dark";
  root.dataset.theme = theme;
  document.cookie = `barnabas-theme=${theme}; path=/; samesite=lax; max-age=${theme === system ? 0 : 365 * 86400}`;
}

document.addEventListener("click", ({ target }) => {
  if (target.closest("[data-copy]")) copy(target.closest("[data-copy]"));
  if (target.closest("[data-theme-switch]")) switchTheme();
});

document.addEventListener("change", ({ target }) => {
  if (target.matches("[data-instant] :is(select, [type=checkbox])")) target.form.requestSubmit();
});

// A second click would find its preview used up, and hide the outcome of the first.
document.addEventListener("submit", (event) => {
  if (!event.target.elements._plan) return;
  if (event.target.ariaBusy) event.preventDefault();
  event.target.ariaBusy = "true";
});
addEventListener("pageshow", () => document.querySelector("form[aria-busy]")?.removeAttribute("aria-busy"));

document.addEventListener("keydown", (event) => {
  const filter = document.querySelector("input[type=search]");
  if (event.key !== "/" || !filter || event.target.matches("input, select, textarea")) return;
  event.preventDefault();
  filter.select();
});

document.querySelector("[data-theme-switch]")?.removeAttribute("hidden");
for (const bar of document.querySelectorAll(".tabs")) {
  const current = bar.querySelector("[aria-current]");
  if (current) bar.scrollLeft = current.offsetLeft - bar.clientWidth / 2;
}
tellZone();
keepLive();
