/** A cell with more characters than this is prose, which needs a column of some width. */
const PROSE_LENGTH_MIN = 60;

/** Sets each row as a block, with the column's name before each cell. */
function stack(frame) {
  const names = Array.from(frame.querySelectorAll("th"), (cell) => cell.textContent);
  for (const cell of frame.querySelectorAll("td")) cell.dataset.column = names[cell.cellIndex];
  frame.classList.add("stacked");
}

/** In a table that scrolls sideways, the column with the explanation would be out of sight. */
export function stackWideTables(main) {
  for (const cell of main.querySelectorAll("td"))
    cell.classList.toggle("prose", cell.textContent.length > PROSE_LENGTH_MIN);
  const wide = [...main.querySelectorAll(".table")].filter((frame) => frame.scrollWidth > frame.clientWidth);
  for (const frame of wide) stack(frame);
}
