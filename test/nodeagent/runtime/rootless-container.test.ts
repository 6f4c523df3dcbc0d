/** Tests what a rootless node says when the kernel denies it a user namespace. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { userNamespaceAdvice } from '../../../nodeagent/runtime/rootless-container.ts';

it("the advice names Ubuntu's AppArmor restriction only while it is on", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-sysctl-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  mkdirSync(join(directory, 'kernel'));
  const file = join(directory, 'kernel/apparmor_restrict_unprivileged_userns');
  writeFileSync(file, '1\n');
  expect(await userNamespaceAdvice(directory)).toContain(
    'echo kernel.apparmor_restrict_unprivileged_userns=0 |',
  );
  writeFileSync(file, '0\n');
  expect(await userNamespaceAdvice(directory)).toBe('');
});
