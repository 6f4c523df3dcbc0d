// @module-tag ci
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { bootGuest } from '../guest.ts';
import type { GuestObservations } from './cgroup-v2-guest.ts';

/** What vitest writes with `--reporter json`. */
interface Report {
  numPassedTests: number;
  testResults: { assertionResults: { title: string; failureMessages: string[] }[] }[];
}

/**
 * The cgroup-related tests of the drivers and the agent: a test file, and a pattern that must match their
 * titles.
 */
const cgroupSuites = [
  ['drivers', "driver 'oci"],
  ['eviction', 'a node that runs out of'],
  ['resize', 'a running task'],
  // A user namespace needs ID-mapped mounts, which tmpfs has only since Linux 6.3. The guest's kernel is older.
  ['images', 'images on a node(?!.*user namespace)'],
  ['fence', 'may run at most once'],
] as const;

/** These tests take minutes in the guest. The suite below is a subset for CI. */
describe('the tests of', { tags: ['release'] }, () => {
  it.each(cgroupSuites)(
    '%s pass on cgroup v2',
    async (file, names) => {
      const scratch = mkdtempSync(join(tmpdir(), 'gantry-uml-'));
      const report = join(scratch, 'report.json');
      const overlay = '/usr/lib/uml/modules/$(uname -r)/kernel/fs/overlayfs/overlay.ko';
      const vitest = `node_modules/vitest/vitest.mjs run --project e2e --reporter json --outputFile ${report}`;
      const commands = [
        `busybox insmod ${overlay}`,
        'mkdir /run/tmp; export TMPDIR=/run/tmp',
        `cd ${process.cwd()}; ${process.execPath} ${vitest} test/e2e/nodeagent/${file}.test.ts -t "${names}"`,
      ];
      await bootGuest(scratch, commands.join('\n'), { memory: '2048M', timeout: 600_000 });
      const { numPassedTests, testResults } = JSON.parse(readFileSync(report, 'utf8')) as Report;
      process.stdout.write(`${file} on cgroup v2: ${numPassedTests} passed\n`);
      const failures = testResults.flatMap(({ assertionResults }) =>
        assertionResults.flatMap(({ title, failureMessages }) => failureMessages.map((why) => [title, why])),
      );
      expect({ failures, hasRun: numPassedTests > 0 }).toEqual({ failures: [], hasRun: true });
      rmSync(scratch, { recursive: true });
    },
    620_000,
  );
});

describe('containers on cgroup v2', () => {
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-uml-'));
  let seen: GuestObservations;

  beforeAll(async () => {
    await build({
      entryPoints: [join(import.meta.dirname, 'cgroup-v2-guest.ts')],
      outfile: join(scratch, 'guest.mjs'),
      bundle: true,
      platform: 'node',
      format: 'esm',
      banner: { js: "import { createRequire as r } from 'node:module'; const require = r(import.meta.url);" },
    });
    const guest = `${process.execPath} ${scratch}/guest.mjs ${scratch}`;
    await bootGuest(scratch, guest, { memory: '1024M', timeout: 280_000 });
    seen = JSON.parse(readFileSync(join(scratch, 'seen.json'), 'utf8')) as GuestObservations;
  });
  afterAll(() => rmSync(scratch, { recursive: true, force: true }));

  it('are created and measured without errors', () => {
    expect(seen.problem).toBeUndefined();
    expect(seen.version).toBe(2);
  });

  it('are throttled to their CPU limit', () => {
    expect(seen.cores).toBeGreaterThan(0.25);
    expect(seen.cores).toBeLessThan(0.35);
  });

  it('can be resized while they run', () => {
    expect(seen.resizeProblem).toBe('');
    expect(seen.resizedCores).toBeGreaterThan(0.55);
    expect(seen.resizedCores).toBeLessThan(0.8);
    expect(seen.resizedMemory).toBe(String(48 * 2 ** 20));
    expect(seen.rssBytes).toBeGreaterThan(0);
  });

  it('get no exclusive cores without the cpuset controller, and the agent reports why', () => {
    expect(seen.cpuPolicy).toContain('requires the cpuset cgroup controller');
  });

  it('of builds have the weight 4, against 79 for the others on two cores', () => {
    expect(seen.buildWeight).toBe('4');
  });

  it('are OOM-killed at their memory limit', () => {
    expect(seen.eater).toMatchObject({ exitCode: 137, oomKilled: true });
    expect(seen.eaterOomKills).toBe(1);
  });

  it('cannot fork beyond their process limit', () => {
    expect(seen.forks).toMatchObject({ status: 'exited', exitCode: 2, oomKilled: false });
  });

  it('see only their own cgroup, as the root, and programs read their limits from it', () => {
    const lines = seen.inside?.trim().split('\n') ?? [];
    const [group, mount, limit, node] = lines.map((line) => line.replace(/^\S+ stdout F /, ''));
    expect(group).toBe('0::/');
    expect(mount).toMatch(/^\d+ \d+ \S+ \/ \/sys\/fs\/cgroup ro,/);
    expect([limit, node]).toEqual([`${256 * 2 ** 20}`, `${256 * 2 ** 20}`]);
    expect(lines).toHaveLength(4);
  });

  it('leave no cgroup behind', () => {
    expect(seen.left).toEqual([]);
  });
});
