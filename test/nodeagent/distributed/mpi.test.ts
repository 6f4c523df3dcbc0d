// @module-tag ci
/** Runs the MPI helper as a leader and its workers on this machine, with a shell and with the real mpirun. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it, onTestFinished } from 'vitest';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import { builtScript } from '../../e2e/built-command.ts';
import { freePorts } from '../../kit/free-port.ts';
import { howToInstall, linux, needs } from '../../kit/prerequisites.ts';

/** The daemons of Open MPI 5 do not use loopback. Later interfaces may belong to other tests, and disappear. */
const [network] =
  Object.entries(networkInterfaces()).find(([, addresses]) =>
    addresses?.some(({ internal, family }) => !internal && family === 'IPv4'),
  ) ?? [];
const hasNetwork = {
  isMet: network !== undefined,
  reason: 'this machine has only loopback addresses',
  isOptional: true,
};

/** Runs a script as the leader's command. Each member has its index in the variable MEMBER. */
async function runJob(
  members: number,
  script: string,
): Promise<{ exitCode?: number | undefined; stdout: string; stderr: string }> {
  const common = {
    addresses: Array(members).fill('127.0.0.1'),
    leaderPort: (await freePorts(1))[0],
    slots: 2,
  };
  const start = (index: number) => {
    const settings = JSON.stringify({ ...common, index, hostname: `job-${index}` });
    const role = index === 0 ? ['leader', settings, 'sh', '-c', script] : ['worker', settings];
    const env = {
      MEMBER: `${index}`,
      TMPDIR: mkdtempSync(join(tmpdir(), 'mpi-')),
      OMPI_MCA_oob_tcp_if_include: network,
      PRTE_MCA_prte_if_include: network,
    };
    const member = execa(process.execPath, [builtScript('nodeagent/distributed/mpi/main'), ...role], {
      env,
      reject: false,
      stdin: 'ignore',
    });
    onTestFinished(() => {
      member.kill('SIGKILL');
      rmSync(env.TMPDIR, { recursive: true, force: true });
    });
    return member;
  };
  const [leader] = await Promise.all(common.addresses.map((_, index) => start(index)));
  return leader!;
}

describe('the MPI helper', needs(linux), () => {
  it('fails a command that succeeds without starting anything in a worker', async () => {
    const { exitCode, stderr } = await runJob(2, 'true');
    expect(exitCode).toBe(1);
    expect(stderr).toContain('ran on only 1 of 2 members');
  });

  it("passes on a worker's exit code, and names the workers that got no command", async () => {
    const script = `$PRTE_MCA_plm_ssh_agent job-2 exit '\${MEMBER}7'; echo $?; $OMPI_MCA_plm_rsh_agent other true; echo $?`;
    const { exitCode, stdout, stderr } = await runJob(3, script);
    expect([exitCode, stdout]).toEqual([0, '27\n255']);
    expect(stderr).toContain('started nothing in these members: 1');
  });

  for (const version of [4, 5]) {
    const mpirun = resolve(`node_modules/.cache/test-tools/openmpi/${version}/bin/mpirun`);
    const reason = `Open MPI ${version} is not installed; ${howToInstall}`;
    it(
      `runs the ranks of Open MPI ${version} in all members`,
      needs({ isMet: existsSync(mpirun), reason }, hasNetwork),
      async () => {
        const { exitCode, stdout, stderr } = await runJob(
          4,
          `${shellQuoted(mpirun)} sh -c 'basename $TMPDIR'`,
        );
        expect(exitCode, stderr).toBe(0);
        expect([stdout.split('\n').length, new Set(stdout.split('\n')).size]).toEqual([8, 4]);
      },
    );

    if (version === 5)
      it(
        'lets Open MPI 5 start ranks without the threads that make it miss their exit',
        needs({ isMet: existsSync(mpirun), reason }, hasNetwork),
        async () => {
          const { stdout } = await runJob(2, `${shellQuoted(mpirun)} sh -c 'ls /proc/$PPID/task | wc -l'`);
          // By default, a daemon of Open MPI 5 has 16 such threads.
          expect(stdout).toMatch(/^(\d\n){3}\d$/);
        },
      );
  }
});
