// How much room a text needs in the font that this computer has.

/** @type {CanvasRenderingContext2D | null} */
let context = null;

/** The width in rem of one line at the usual size. @param {string} text @param {number} weight */
export function widthOf(text, weight = 400) {
  context ??= document.createElement("canvas").getContext("2d");
  if (!context) return text.length;
  context.font = `${weight} 100px ${getComputedStyle(document.body).fontFamily}`;
  return context.measureText(text).width / 100;
}
