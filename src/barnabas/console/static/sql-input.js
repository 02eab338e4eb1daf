// Highlighting and completion. The textarea's own text is transparent, and a coloured copy lies behind it.

const TOKEN = /(--.*|\/\*[^]*?(?:\*\/|$))|('[^']*'?)|`[^`]*`?|"[^"]*"?|(\d+(?:\.\d*)?(?:e[+-]?\d+)?(?!\w))|[\p{L}\w]+|\s+|[^]/giu;
const PAUSE_MS = 120;

export function element(tag, textContent, className = "") {
  return Object.assign(document.createElement(tag), { textContent, className });
}

/** Only execCommand keeps the browser's undo. */
export function insert(text, words, start = text.selectionStart, end = text.selectionEnd) {
  text.focus();
  text.setSelectionRange(start, end);
  document.execCommand("insertText", false, words);
}

export function highlight(text, copy) {
  const keywords = new Set(text.dataset.keywords.split(" "));
  function paint() {
    const parts = new DocumentFragment();
    for (const [word, comment, string, number] of `${text.value}\n`.matchAll(TOKEN)) {
      const kind = comment ? "comment" : string ? "string" : number ? "number" : keywords.has(word.toUpperCase()) && "keyword";
      parts.append(kind ? element("span", word, kind) : word);
    }
    parts.normalize();
    copy.replaceChildren(parts);
    copy.scrollTop = text.scrollTop;
  }
  text.addEventListener("input", paint);
  text.addEventListener("scroll", () => (copy.scrollTop = text.scrollTop));
  addEventListener("pageshow", paint);
  text.classList.add("painted");
  paint();
}

function boxAt(copy, offset) {
  const walker = document.createTreeWalker(copy, NodeFilter.SHOW_TEXT);
  while (walker.nextNode() && offset >= walker.currentNode.length) offset -= walker.currentNode.length;
  const range = new Range();
  range.setStart(walker.currentNode, offset);
  range.setEnd(walker.currentNode, offset + 1);
  return range.getBoundingClientRect();
}

/** `ask({before, after})` gives the server's answer, or null. */
export function complete(text, copy, list, ask) {
  let timer, start, chosen, isDeliberate;
  let turn = 0;

  function close() {
    turn += 1;
    list.hidden = true;
    text.removeAttribute("aria-activedescendant");
  }

  function choose(index) {
    chosen = (index + list.children.length) % list.children.length;
    [...list.children].forEach((option, at) => (option.ariaSelected = at === chosen));
    text.setAttribute("aria-activedescendant", list.children[chosen].id);
    list.children[chosen].scrollIntoView({ block: "nearest" });
  }

  async function offer(own, leastTyped) {
    const at = text.selectionEnd;
    const found = await ask({ before: text.value.slice(0, at), after: text.value.slice(at) });
    if (own !== turn || !found?.choices.length || found.begun.length < leastTyped) return;
    if (leastTyped && found.choices[0][0] === found.begun) return;
    [start, isDeliberate] = [at - found.begun.length, !leastTyped];
    list.replaceChildren(
      ...found.choices.map(([word, kind], index) => {
        const option = Object.assign(element("li", word), { id: `choice-${index}`, role: "option" });
        option.append(element("small", kind));
        return option;
      }),
    );
    list.hidden = false;
    const [box, frame] = [boxAt(copy, start), copy.getBoundingClientRect()];
    list.style.left = `clamp(0px, ${box.left - frame.left}px, 100% - ${list.offsetWidth}px)`;
    list.style.top = `${box.bottom - frame.top + 4}px`;
    choose(0);
  }

  function accept(option) {
    insert(text, option.firstChild.data, start);
    close();
  }

  text.addEventListener("input", (event) => {
    close();
    clearTimeout(timer);
    timer = setTimeout(offer, PAUSE_MS, turn, event.data?.length === 1 ? 2 : Infinity);
  });
  text.addEventListener("keydown", (event) => {
    const key = list.hidden || event.ctrlKey || event.metaKey || event.shiftKey || event.isComposing ? "" : event.key;
    if (event.ctrlKey && event.key === " ") offer(++turn, 0);
    else if (key === "ArrowDown" || key === "ArrowUp") {
      isDeliberate = true;
      choose(chosen + (key === "ArrowDown" ? 1 : -1));
    } else if (key === "Tab" || (key === "Enter" && isDeliberate)) accept(list.children[chosen]);
    else return close();
    event.preventDefault();
  });
  for (const name of ["blur", "pointerdown"]) text.addEventListener(name, close);
  list.addEventListener("mousedown", (event) => {
    event.preventDefault(); // the textarea keeps the focus
    if (event.target !== list) accept(event.target.closest("li"));
  });
}
