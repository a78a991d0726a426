// The part of lean-qr that the page uses.
export function generate(text: string): { toCanvas(canvas: HTMLCanvasElement): void };
