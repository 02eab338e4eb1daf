// Keeps the head of the table and the choice of columns up to date while records arrive.

const make = (tag, properties) => Object.assign(document.createElement(tag), properties);

export function showColumns(columns, offered) {
  if (!document.querySelector("#records th.cell")) {
    const heads = columns.map((title) => make("th", { scope: "col", className: "cell", textContent: title, title }));
    document.querySelector("#records th.value").before(...heads);
  }
  const list = document.getElementById("offered");
  const known = new Set([...list.querySelectorAll("input")].map((each) => each.value));
  for (const value of offered.filter((each) => known.size < 200 && !known.has(each))) {
    const box = make("input", { type: "checkbox", name: "column", value, checked: columns.includes(value) });
    list.appendChild(make("label")).append(box, value);
  }
  document.getElementById("chooser").hidden = !list.children.length;
}
