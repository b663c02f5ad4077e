// node main.mjs SERVER APPLICATION...
// Each application writes and checks its data. The driver then kills the leaders and sends the next SERVER on standard
// input, where each application must find everything again.
import { text } from 'node:stream/consumers';

import { parseServer } from './common.mjs';

// LangGraph only logs a failed FT.CREATE.
console.error = console.warn = (...words) => {
  console.log('logged by a library:', ...words);
  process.exitCode = 1;
};

const [first, ...names] = process.argv.slice(2);
const applications = await Promise.all(names.map((name) => import(`./${name}.mjs`)));
for (const application of applications) {
  await application.write(parseServer(first));
  await application.check(parseServer(first));
}
console.log('written');
const next = parseServer(await text(process.stdin));
for (const application of applications) await application.check(next);
