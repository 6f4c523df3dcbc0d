/** Guards the isolation of tests and benchmarks. These tests read the kernel's tables, and send no packet. */
import { readlinkSync } from 'node:fs';
import { execa, execaSync } from 'execa';
import { describe, expect, it } from 'vitest';
import { offlineUnlessIsolated, withRegistries } from '../kit/isolated-network.ts';
import { needs } from '../kit/prerequisites.ts';

const canIsolate = !execaSync({ reject: false })`unshare --net ip link add type veth`.failed;
const networkOf = (pid: number): string => readlinkSync(`/proc/${pid}/ns/net`);

it('clusters get --offline exactly where no network namespace can be created', () => {
  expect(offlineUnlessIsolated).toEqual(canIsolate ? [] : ['--offline']);
});

describe(
  'isolation',
  needs({ isMet: canIsolate, reason: 'no network namespace can be created', isOptional: true }),
  () => {
    it('a test has its own network, with no default route and no link to another namespace', async () => {
      expect(networkOf(process.pid)).not.toBe(networkOf(process.ppid));
      for (const family of ['-4', '-6'])
        expect((await execa`ip ${family} route show default`).stdout).toBe('');
      expect((await execa`ip link show`).stdout).not.toContain('link-netns');
    });

    it("a package manager gets the test runner's network", async () => {
      expect(await withRegistries(['readlink', '/proc/self/ns/net'])).toBe(networkOf(process.ppid));
    });

    it('a program that restarts itself continues once, in a new network, and keeps its exit code', async () => {
      const script = `await (await import('./test/kit/isolated-network.ts')).restartIsolated();
      console.log((await import('node:fs')).readlinkSync('/proc/self/ns/net'));
      process.exit(3);`;
      const run = execa({ reject: false, env: { GANTRY_TEST_HOST_NETWORK: undefined } });
      const { stdout, exitCode } = await run`${process.execPath} --input-type module -e ${script}`;
      expect(exitCode).toBe(3);
      expect(stdout).toMatch(/^net:\[\d+\]$/);
      expect(stdout).not.toBe(networkOf(process.pid));
    });
  },
);
