/**
 * Performs a node's part in the rotation of the cluster CA and of the service account keys
 * (api/kinds/access/rotations.ts).
 */
import { readFile } from 'node:fs/promises';
import { entryIn } from '../../api/kinds/access/credentials-record.ts';
import {
  type CaRotation,
  caRotation,
  hasReached,
  type Rotation,
  type RotationNames,
  stepOf,
  type TokenKeyRotation,
  tokenKeyRotation,
} from '../../api/kinds/access/rotations.ts';
import { Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { isTrustedBy } from '../../api/meta/certificates/trust.ts';
import type { Renewal } from '../../client/access/certificate-renewal.ts';
import { requestCertificate } from '../../client/access/certificate-request.ts';
import { replaceIdentity } from '../../client/access/identity-files.ts';
import { addRoot, settleMs, trustOnly } from '../../client/access/trusted-roots.ts';
import { sleep } from '../../lib/clock.ts';
import { Loop } from '../../lib/loop.ts';
import type { ApiPartOptions } from '../part-options.ts';
import type { ApiAccess } from '../volumes/api-access.ts';
import type { CredentialsWatch } from './credentials-watch.ts';

export interface NodeFollower extends ApiPartOptions {
  node: string;
  credentials: Pick<CredentialsWatch, 'current' | 'follow'>;
}

/** The files that a rotation of the CA replaces on a node. */
export interface NodeFiles {
  caFile: string;
  certificates: readonly Pick<Renewal, 'files' | 'wanted'>[];
}

/**
 * The resync interval of the loop that performs this node's steps of a CA or key rotation. The loop reports
 * its progress in an annotation on the Node. The resync is needed only to restore that annotation if the Node
 * was recreated.
 */
const intervalMs = 5 * 60_000;

/** Returns the loop that performs this node's steps of a CA rotation. The caller starts and stops it. */
export function followCaRotation(follower: NodeFollower, { caFile, certificates }: NodeFiles): Loop {
  const { client, clock } = follower;
  return follow<CaRotation>(follower, caRotation, async (rotation, signal) => {
    const { root } = rotation;
    if (root === undefined) return false;
    await addRoot(caFile, root);
    for (const { files, wanted } of hasReached(rotation, 'ReissueNodes') ? certificates : []) {
      if (isTrustedBy(await readFile(files.certificate, 'utf8'), root)) continue;
      const issued = await requestCertificate(client, wanted, { clock, signal });
      if (!isTrustedBy(issued.certPem, root))
        throw new ApiError(
          'Conflict',
          'the controller manager that is the current leader still signs certificates with the previous CA',
        );
      await replaceIdentity(files, issued);
    }
    if (rotation.phase === 'Finish') await trustOnly(caFile, root);
    if (rotation.phase === 'ReissueServers') return false;
    await sleep(clock, settleMs, signal);
    return true;
  });
}

/**
 * Returns a loop that renews the tasks' service account tokens when the cluster rotates its token signing
 * key. The caller starts and stops the loop. Tokens are renewed once per rotation, normally in the rotation's
 * Reissue phase. If the node missed that phase, they are renewed in the later Retire phase.
 */
export function followTokenKeyRotation(follower: NodeFollower, access: Pick<ApiAccess, 'renewTokens'>): Loop {
  let renewedFor: number | undefined;
  return follow<TokenKeyRotation>(follower, tokenKeyRotation, async ({ id, phase }) => {
    if (phase === 'Sign') return false;
    if (renewedFor !== id) await access.renewTokens();
    renewedFor = id;
    return phase === 'Reissue';
  });
}

/**
 * Returns a loop that calls `act` for each step of a CA or key rotation, and retries until the call succeeds.
 * If `act` returns true, the loop acknowledges the step in an annotation on the Node. The CLI command that
 * performs the rotation waits for this annotation.
 */
function follow<T extends Rotation<string>>(
  { node, client, credentials, clock, logger }: NodeFollower,
  { key, nodeAnnotation }: RotationNames,
  act: (rotation: T, signal: AbortSignal) => Promise<boolean>,
): Loop {
  let done: { step: string; isAwaited: boolean } | undefined;
  const loop = new Loop({
    name: key,
    intervalMs,
    clock,
    logger,
    step: async (signal) => {
      const rotation = entryIn<T>(credentials.current, key);
      if (!rotation) return;
      const step = stepOf(rotation);
      if (done?.step !== step) done = { step, isAwaited: await act(rotation, signal) };
      if (!done.isAwaited || signal.aborted) return;
      const body = { metadata: { annotations: { [nodeAnnotation]: step } } };
      await client.patch(Node, { name: node }, { type: 'merge', body }, { signal });
    },
  });
  let known: string | undefined;
  credentials.follow(() => {
    const entry = credentials.current?.[key];
    if (entry !== known) loop.wake();
    known = entry;
  });
  return loop;
}
