/** The Node.js on which users ran the earlier releases. Those cannot reach etcd under Node.js 25 or later. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { howToInstall, type Prerequisite } from './prerequisites.ts';

export const node20 = resolve(
  import.meta.dirname,
  '../../node_modules/.cache/test-tools/nodejs/20.20.2/bin/node',
);

export const hasNode20: Prerequisite = {
  isMet: existsSync(node20),
  reason: `Node.js 20 is not installed; ${howToInstall}`,
};
