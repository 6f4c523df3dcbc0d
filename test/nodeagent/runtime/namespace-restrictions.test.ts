/** Tests what a rootless node says when the kernel denies it a user namespace. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { namespaceRestrictions } from '../../../nodeagent/runtime/namespace-restrictions.ts';

it("the advice names Ubuntu's AppArmor restriction only while it is on", () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-sysctl-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  mkdirSync(join(directory, 'kernel'));
  const file = join(directory, 'kernel/apparmor_restrict_unprivileged_userns');
  writeFileSync(file, '1\n');
  expect(namespaceRestrictions(directory).join()).toContain(
    'echo kernel.apparmor_restrict_unprivileged_userns=0 |',
  );
  writeFileSync(file, '0\n');
  expect(namespaceRestrictions(directory)).toEqual([]);
});
