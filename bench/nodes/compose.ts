/**
 * Measures `gantry up -f compose.yaml` until its URL answers, for a store with a volume and a health check, a
 * migration and a web server, which start one after another. Each run has a new cluster and an empty build cache.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { gantry } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';

const file = resolve(import.meta.dirname, '../../test/e2e/compose-app/compose.yaml');

interface Seconds {
  total: number;
  cluster: number;
  images: number;
}

const parts: Record<string, (seconds: Seconds) => number> = {
  total: ({ total }) => total,
  "images: build and push, with the registry's first start": ({ images }) => images,
  "beyond the images, with the cluster's start": ({ total, images }) => total - images,
  "beyond the images, without the cluster's start": ({ total, images, cluster }) => total - images - cluster,
};

export async function run(args: string[]): Promise<Table> {
  const runs = Number(parseArgs({ args, options: { runs: { type: 'string', default: '3' } } }).values.runs);
  const results: Seconds[] = [];
  for (let index = 0; index < runs; index++) results.push(await timeUp());
  return {
    title: `Seconds from gantry up -f compose.yaml until the URL answers (3 nodes, ${runs} runs)`,
    columns: ['part', 'best', 'median', 'worst'],
    rows: Object.entries(parts).map(([name, part]) => {
      const seconds = results.map(part);
      return [name, Math.min(...seconds), percentile(seconds, 0.5), Math.max(...seconds)];
    }),
  };
}

async function timeUp(): Promise<Seconds> {
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  const env = {
    GANTRY_HOME: join(scratch, 'home'),
    KUBECONFIG: join(scratch, 'kubeconfig'),
    XDG_CACHE_HOME: join(scratch, 'cache'),
  };
  try {
    const startMs = performance.now();
    const { stdout, stderr } = await execa(gantry, ['up', '--name', 'bench', '-f', file], { env });
    const page = await (await fetch(/^web +(\S+)$/m.exec(stdout)?.[1] ?? '')).text();
    if (!page.includes('schema 1')) throw new Error(`the page lacks the migration's result: ${page}`);
    return {
      total: (performance.now() - startMs) / 1000,
      cluster: Number(/is up after (\S+) s/.exec(stdout)?.[1]),
      images: Number(/images are ready after (\S+) s/.exec(stderr)?.[1]),
    };
  } finally {
    await execa(gantry, ['down', '--delete-volumes', '--name', 'bench'], { env, reject: false });
    rmSync(scratch, { recursive: true, force: true });
  }
}
