// The part of linkify-it that the page uses.
export class LinkifyIt {
  constructor(options: { fuzzyEmail: boolean; urlAuth: boolean });
  /** With null, links of this scheme are not found. */
  add(scheme: string, definition: null): this;
  match(text: string): { index: number; lastIndex: number }[] | null;
}
