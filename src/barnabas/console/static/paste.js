// Sends a connector's JSON without leaving the page, because no answer may repeat its secrets.

const form = document.getElementById("paste");
const text = document.getElementById("json");

form?.addEventListener("submit", async (event) => {
  event.preventDefault();
  const body = new URLSearchParams([...new FormData(form), ["script", "1"]]);
  const { url, problem } = await fetch(form.action, { method: "POST", body })
    .then((response) => response.json())
    .catch(() => ({ problem: "The console has refused the request. Load the page again." }));
  if (url) {
    form.reset();
    return location.assign(url);
  }
  Object.assign(document.getElementById("trouble"), { textContent: problem, hidden: false });
  const place = /^Line (\d+), column (\d+)/.exec(problem);
  if (!place) return;
  const at = text.value.split("\n", place[1] - 1).reduce((sum, line) => sum + line.length + 1, place[2] - 1);
  text.setSelectionRange(at, at);
  text.focus();
});
