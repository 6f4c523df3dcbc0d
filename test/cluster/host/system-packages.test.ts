import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it, onTestFinished } from 'vitest';
import { installPackages, packagesScript } from '../../../cluster/host/system-packages.ts';
import { findProgram } from '../../../lib/find-program.ts';
import { cniDirectories } from '../../../nodeagent/network/cni-plugins.ts';

it('installPackages runs the install script only if packages are needed', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-packages-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [script, asked] = [join(directory, 'install.sh'), join(directory, 'asked')];
  writeFileSync(script, `echo "asked: $*" >> '${asked}'\n`);
  await installPackages(script, []);
  await installPackages(script, ['node', 'etcd']);
  expect(readFileSync(asked, 'utf8')).toBe('asked: node etcd\n');
});

it('the script and the node agent look for CNI plugins in the same directories', () => {
  expect(readFileSync(packagesScript, 'utf8')).toContain(`in "$engines/cni" ${cniDirectories.join(' ')};`);
});

describe('the script, on a machine without etcd,', () => {
  /** Runs the script with stand-ins for the programs that would change this machine. Returns their calls. */
  async function install(standIns: Record<string, string | undefined>) {
    const directory = mkdtempSync(join(tmpdir(), 'gantry-packages-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const log = join(directory, 'calls');
    for (const name of ['mktemp', 'rm', 'tail']) symlinkSync(findProgram(name) ?? '', join(directory, name));
    const all = {
      id: 'echo 0',
      'apt-get': '',
      systemctl: '',
      'update-rc.d': '',
      'invoke-rc.d': '',
      ...standIns,
    };
    for (const [name, body] of Object.entries(all))
      if (body !== undefined)
        writeFileSync(join(directory, name), `#!/bin/sh\necho "${name} $*" >>'${log}'\n${body}\n`, {
          mode: 0o755,
        });
    const options = { env: { PATH: directory }, reject: false };
    const { exitCode, stderr } = await execa('/bin/sh', [packagesScript, 'etcd'], options);
    const calls = existsSync(log) ? readFileSync(log, 'utf8').trim().split('\n') : [];
    return { exitCode, stderr, changes: calls.filter((call) => !/^id |list-unit-files/.test(call)) };
  }
  const installation = expect.stringMatching(/^apt-get install .* etcd-server$/);

  it("masks the package's service before the package can start it", async () => {
    expect(await install({})).toMatchObject({
      exitCode: 0,
      changes: ['systemctl --quiet mask etcd', installation],
    });
  });

  it("shows systemctl's messages only if it cannot mask the service", async () => {
    const ending = (status: number) => ({
      systemctl: `[ $2 != mask ] || { echo remark >&2; exit ${status}; }`,
    });
    expect((await install(ending(0))).stderr).not.toContain('remark');
    expect((await install(ending(1))).stderr).toContain('remark');
  });

  it('leaves a service of the same name alone if the user already has one', async () => {
    const { changes } = await install({ systemctl: 'echo etcd.service enabled enabled' });
    expect(changes).toEqual([installation]);
  });

  it('removes the mask if the package cannot be installed', async () => {
    const { exitCode, changes } = await install({ 'apt-get': 'exit 100' });
    expect([exitCode, changes.at(-1)]).toEqual([1, 'systemctl --quiet unmask etcd']);
  });

  it('names the missing program, and no Debian package, where there is no apt-get', async () => {
    const { exitCode, stderr, changes } = await install({ 'apt-get': undefined });
    expect([exitCode, changes]).toEqual([3, []]);
    expect(stderr).toContain('missing programs: etcd\n');
    expect(stderr).not.toMatch(/apt|etcd-server/);
  });
});
