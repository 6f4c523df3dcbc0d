/** These tests replace the parser, because the real one would change the machine's kernel. */
import { rmSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { checkBuilderProfile } from '../../../cluster/doctor/apparmor.ts';
import { type AppArmorHost, BuilderProfile } from '../../../nodeagent/builds/apparmor-profile.ts';
import { scratchPath } from '../../kit/scratch-path.ts';

function hostWith(setting: string | undefined, stderr = ''): AppArmorHost & { calls: string[] } {
  const [settingFile, calls] = [scratchPath('gantry-sysctl-'), [] as string[]];
  if (setting) writeFileSync(settingFile, `${setting}\n`);
  onTestFinished(() => rmSync(settingFile, { force: true }));
  return {
    settingFile,
    calls,
    async runParser([action], input) {
      calls.push(`${action} ${/^profile (\S+) flags/m.exec(input)?.[1]}`);
      return { exitCode: stderr ? 1 : 0, stdout: '', stderr };
    },
  };
}

it.each([undefined, '0'])('a machine whose restriction is %s gets no profile', async (setting) => {
  const host = hostWith(setting);
  const profile = new BuilderProfile('/run/n1', host);
  await profile.remove();
  expect([await profile.load(), await checkBuilderProfile('/run/n1', host), host.calls]).toEqual([
    [],
    [],
    [],
  ]);
});

it('a node loads and removes its own profile, which doctor only compiles', async () => {
  const host = hostWith('1');
  const [, , name] = await new BuilderProfile('/run/n1', host).load();
  await new BuilderProfile('/run/n1/', host).remove();
  expect(await checkBuilderProfile('/run/n1', host)).toMatchObject([{ status: 'ok' }]);
  expect(host.calls).toEqual(
    ['--replace', '--remove', '--skip-kernel-load'].map((flag) => `${flag} ${name}`),
  );
  expect(await new BuilderProfile('/run/n2', host).load()).not.toContain(name);
});

it("the build and doctor report the parser's error with the package", async () => {
  const host = hostWith('1', 'ENOENT');
  await expect(new BuilderProfile('/run/n1', host).load()).rejects.toThrow(/ENOENT.*install apparmor/);
  expect(await checkBuilderProfile('/run/n1', host)).toMatchObject([
    { status: 'warning', message: expect.stringContaining('ENOENT') },
  ]);
});
