// `node javascript.js URL` calls the module's default export with each line of JSON arguments, and prints each result.

import { createInterface } from "node:readline";

const { default: answer } = await import(process.argv[2]);
for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await answer(...JSON.parse(line))));
}
