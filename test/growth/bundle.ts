/**
 * Bundles the worker, and makes the product and its dependencies count their steps. A step is a call, a round of a
 * loop, or an element that a built-in function may visit. Each top-level declaration has its own counter.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { build } from 'esbuild';
import { parseAst } from 'vitest/node';
import type { Json } from '../conformance/resource.ts';
import { root } from '../structure/source-tree.ts';
import { scale } from './meter.ts';

/** Methods that take a callback are missing here, because the callback counts itself. */
const visitsReceiver =
  /^(includes|indexOf|lastIndexOf|join|reverse|toReversed|sort|toSorted|concat|unshift)$/;
const buildsResult = /^(slice|split|flat|flatMap|keys|values|entries|from)$/;
const loop = /^(For|ForIn|ForOf|While|DoWhile)Statement$/;
/** This many steps without a turn of the event loop, or a request of the editor, mean an endless loop. */
const maxSteps = 5e6 * scale;

const prelude = (places: string[]): string => `'use strict';
const $steps = new Float64Array(${places.length});
globalThis.counters = { steps: $steps, noteProgress() { $inTurn = 0; }, places: ${JSON.stringify(places)} };
let $inTurn = 0;
const [$immediate, $write] = [setImmediate, require('node:fs').writeSync];
(function $turn() { $inTurn = 0; $immediate($turn).unref(); })();
function $step(place) {
  $steps[place]++;
  if (++$inTurn < ${maxSteps}) return;
  Error.stackTraceLimit = 20;
  $write(2, new Error('endless loop').stack);
  process.exit(1);
}
function $visit(place, value) {
  if (Array.isArray(value)) $steps[place] += value.length;
  else if (value instanceof Set || value instanceof Map) $steps[place] += value.size;
  return value;
}
function $copy(place, value) { for (const _ in value) $steps[place]++; return value; }
`;

function withCounters(code: string): string {
  const places: string[] = [];
  const parts: string[] = [];
  let copied = 0;
  const insert = (at: number, text: string): void => {
    parts.push(code.slice(copied, at), text);
    copied = at;
  };
  const visit = (node: Json, parent: Json, grandparent: Json): void => {
    const place = places.length - 1;
    const [before, after] = wrapperOf(node, { parent, grandparent, place });
    if (before) insert(node.start, before);
    const children: Json[] = [];
    for (const name in node) {
      const value = node[name];
      if (typeof value !== 'object') continue;
      if (value?.type) children.push(value);
      else if (Array.isArray(value)) for (const item of value) if (item?.type) children.push(item);
    }
    if (children.length > 1) children.sort((a, b) => a.start - b.start);
    for (const child of children) visit(child, node, parent);
    if (after) insert(node.end, after);
  };
  let [file, end] = ['test/', 0];
  for (const statement of parseAst(code).body as Json[]) {
    // esbuild starts each module with its path as a comment.
    file = /^\/\/ (?:.*node_modules\/)?(\S+)\n$/m.exec(code.slice(end, statement.start))?.[1] ?? file;
    end = statement.end;
    if (/^(test|typebox|ajv)\//.test(file)) continue;
    const name: string = (statement.declarations?.[0] ?? statement).id?.name ?? '';
    places.push(/^(init|require)_/.test(name) ? file : `${file} ${name.replace(/\d+$/, '')}`);
    visit(statement, {}, {});
  }
  return prelude(places) + parts.join('') + code.slice(copied);
}

/** Returns the code to put before and after a node. */
function wrapperOf(node: Json, { parent, grandparent, place }: Json): string[] {
  if (parent.body === node && (loop.test(parent.type) || parent.params))
    return parent.expression ? [`($step(${place}),`, ')'] : [`{$step(${place});`, '}'];
  if (parent.type === 'SpreadElement' && grandparent.type === 'ObjectExpression')
    return [`$copy(${place},(`, '))'];
  const isVisited =
    parent.type === 'SpreadElement' ||
    (node.type === 'NewExpression' && /^(Set|Map)$/.test(node.callee.name)) ||
    (node.type === 'CallExpression' && buildsResult.test(node.callee.property?.name)) ||
    (parent.object === node && grandparent.callee === parent && visitsReceiver.test(parent.property.name));
  return isVisited && node.type !== 'Super' ? [`$visit(${place},(`, '))'] : [];
}

export async function bundleWorker(outfile: string): Promise<void> {
  const { outputFiles } = await build({
    entryPoints: [join(import.meta.dirname, 'worker.ts')],
    absWorkingDir: root,
    write: false,
    bundle: true,
    platform: 'node',
    target: 'node26',
    // A counter inside an optional chain would end the chain.
    supported: { 'optional-chain': false },
    mainFields: ['module', 'main'],
    define: { 'import.meta.url': '"file:///programs/main.js"', 'import.meta.dirname': '"/programs"' },
    external: ['etcd3', 'classic-level', '@grpc/grpc-js', 'esbuild', 'memfs', 'fastify', 'undici', 'rxjs'],
    logLevel: 'error',
  });
  await writeFile(outfile, withCounters(outputFiles[0]!.text));
}
