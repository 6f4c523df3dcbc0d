/**
 * `gantry certificate rotate-sa-key`: replaces the keys that sign service account tokens. The current phase
 * is stored in a ConfigMap, so running the command again resumes an interrupted rotation.
 */
import { entryIn } from '../../api/kinds/access/credentials-record.ts';
import { tokenKeyRotation as names, type TokenKeyRotation } from '../../api/kinds/access/rotations.ts';
import { readCredentialsRecord, writeCredentialsRecord } from '../../client/access/credentials-record.ts';
import { sleep } from '../../lib/clock.ts';
import { Steps } from '../steps.ts';
import {
  awaitReports,
  checkMachines,
  nextRotationId,
  type Reporters,
  type RotationContext,
  withoutReports,
} from './rotation-progress.ts';
import { patchTokenSecrets } from './token-secrets.ts';

/**
 * Wait only for the servers that are running. A server that is down generates its new token signing key when
 * it starts again.
 */
const servers: Reporters = { server: ({ isServing }) => isServing };
const nodes: Reporters = { node: ({ node }) => node !== undefined };

/**
 * Rotates the service account signing keys. `graceMs` is how long workloads get to read their new tokens
 * before the old keys are retired.
 */
export async function rotateTokenKeys(context: RotationContext, graceMs: number): Promise<number> {
  const { client, clock, output } = context;
  await checkMachines(context);
  const data = await readCredentialsRecord(client);
  const known = entryIn<TokenKeyRotation>(data, names.key);
  const isResumed = known !== undefined && known.phase !== 'Retire';
  const id = isResumed ? known.id : nextRotationId(clock, known);
  const enter = async (phase: TokenKeyRotation['phase'], reporters: Reporters): Promise<void> => {
    const rotation = { id, phase, oldestAccepted: phase === 'Retire' ? id : (known?.oldestAccepted ?? 0) };
    await writeCredentialsRecord(client, { [names.key]: rotation });
    await awaitReports(context, { names, rotation }, reporters);
  };
  if (isResumed) output.out('continuing the interrupted rotation of the service account signing keys\n');
  else await writeCredentialsRecord(client, withoutReports(data, names));
  const steps = new Steps(4, output, clock);
  await steps.run('switch servers to new signing keys', async () => {
    if (known?.phase !== 'Reissue') await enter('Sign', servers);
  });
  const secrets = await steps.run('issue new service account tokens to tasks and token Secrets', async () => {
    await enter('Reissue', nodes);
    return patchTokenSecrets(context, { token: null });
  });
  for (const secret of secrets)
    output.out(`Secret ${secret} has a new token; update any copies of the old token\n`);
  await steps.run('wait for applications to reload their tokens', () => sleep(clock, graceMs));
  await steps.run('make servers reject tokens signed with the old keys', () => enter('Retire', servers));
  output.out(
    `service account key rotation finished in ${steps.elapsedSeconds} s; tokens signed with the old keys are now rejected\n`,
  );
  return 0;
}
