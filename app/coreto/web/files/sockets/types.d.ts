// The result of an experiment. Coreto sends it from teaching/sockets, which describes the fields.

export interface Row {
  move: number;
  kind: string;
  path: string[];
  text: string;
  request_id: string;
}

export interface Program {
  name: string;
  sockets: string;
  seen: Record<string, string[] | undefined>;
}

export interface Piece {
  head: string;
  letters: [string, string][];
  kind: "text" | "map" | "number";
  size: number;
}

export interface Encoded {
  lines: { json: string; pieces: Piece[] }[];
  json_bytes: number;
  msgpack_bytes: number;
}

export interface Trace {
  programs: Program[];
  rows: Row[];
  encoded: Encoded | null;
}
