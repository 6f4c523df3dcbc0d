/** The check of a target with a program that fails like restic 0.18, which the test machines do not have. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { checkScript, paths } from '../../../controllers/backups/restic-scripts.ts';

const cause = 'The Access Key Id you provided does not exist in our records.';
const retryingRestic = `#!/bin/sh
trap 'printf "Fatal: unable to open config file: context canceled\\nIs there a repository?\\ns3:bucket\\n" >&2; exit 130' TERM
echo 'Stat(<config/>) returned error, retrying after 1.3s: Stat: ${cause}' >&2
while :; do sleep 0.1; done
`;

it('a refused S3 key is reported with its cause, without waiting for the retries of restic', () => {
  const root = mkdtempSync(join(tmpdir(), 'gantry-restic-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, 'scratch'));
  writeFileSync(join(root, 'restic'), retryingRestic, { mode: 0o755 });
  const script = checkScript.replaceAll(paths.root, root).replaceAll('/dev/termination-log', 'result');
  const env = { PATH: `${root}:${process.env['PATH']}`, NODE: 'n1', TARGET: 's3:bucket', TARGET_ID: 'id' };
  expect(spawnSync('sh', ['-euc', script], { env, stdio: 'ignore', timeout: 100_000 }).status).toBe(1);
  expect(readFileSync(join(root, 'result'), 'utf8')).toContain(
    `TargetUnreachable: node n1 cannot access the backup target; restic reported: Stat: ${cause}`,
  );
});
