/**
 * Which requests for certificates are approved without anybody: those of machines for themselves. What is nobody's of these
 * is left to people. Pure.
 */
import { bootstrapGroup, serversGroup } from '../../api/kinds/access/bootstrap-secret.ts';
import {
  type AskedCertificate,
  almightyGroups,
  gantrySigners,
  kubernetesSigners,
  nodeUserPrefix,
  vouchedHosts,
  whyNotSigned,
} from '../../api/kinds/certificates/signers.ts';
import type { SigningRequest } from '../../api/kinds/certificates/signing-request.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { serviceSigner } from '../../api/kinds/tasks/service-identity.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';

export interface Verdict {
  /** `Undecided`: people are to look at it, and are told why. */
  type: 'Approved' | 'Denied' | 'Undecided';
  reason: string;
  message: string;
}

export interface Asking {
  request: SigningRequest;
  asked: AskedCertificate;
  /** Whether there is a node of that name whose agent is heard. */
  isLiving: (node: string) => boolean;
  /** For which a certificate of a task is asked; absent: there is none. */
  task?: Task | undefined;
}

export function decideApproval(asking: Asking): Verdict | undefined {
  const { request, asked } = asking;
  const { signerName, usages = [] } = request.spec;
  const verdict = decisions[signerName]?.(asking);
  if (verdict?.type !== 'Approved') return verdict;
  const refusal = whyNotSigned(signerName, asked, usages);
  return refusal === undefined ? verdict : denied('NotSignable', refusal);
}

const decisions: Record<string, (asking: Asking) => Verdict | undefined> = {
  [kubernetesSigners.nodeClient]: decideNodeClient,
  [kubernetesSigners.nodeServer]: decideNodeServer,
  [gantrySigners.authority]: decideAuthority,
  [gantrySigners.storeAuthority]: decideAuthority,
  [serviceSigner]: decideTask,
};

function decideNodeClient({ request, asked, isLiving }: Asking): Verdict | undefined {
  const [own, wanted] = [nodeOf(request), asked.commonName.slice(nodeUserPrefix.length)];
  if (own !== undefined)
    return own === wanted
      ? approved('Renewal', 'a node renews its own certificate')
      : denied('OtherNode', `node ${own} asks for a certificate of ${wanted}`);
  if (!isOneOf(request, [bootstrapGroup])) return undefined;
  return isLiving(wanted)
    ? denied(
        'NameTaken',
        `there is a node ${wanted}, and it lives: take another name, or stop its agent and wait until it is not ready`,
      )
    : approved('Join', 'a machine joins with a token');
}

/** Whoever has a certificate of this cluster for an address can pass for the API server there. */
function decideNodeServer({ request, asked }: Asking): Verdict | undefined {
  const own = nodeOf(request);
  if (own === undefined) return undefined;
  if (asked.commonName !== `${nodeUserPrefix}${own}`)
    return denied('OtherNode', `node ${own} asks for a certificate of ${asked.commonName}`);
  const vouched = vouchedHosts(request.metadata);
  const foreign = asked.names.map(({ value }) => value).filter((host) => !vouched.includes(host));
  return foreign.length === 0
    ? approved('OwnHosts', 'a node serves under its own name and address')
    : {
        type: 'Undecided',
        reason: 'OtherHosts',
        message: `nobody can tell that ${foreign.join(', ')} belongs to node ${own}, which asks from ${vouched.join(', ') || 'elsewhere'}`,
      };
}

function decideAuthority({ request }: Asking): Verdict | undefined {
  return isOneOf(request, [serversGroup, ...almightyGroups])
    ? approved('Server', 'a server signs for the cluster')
    : denied(
        'NoServer',
        'only servers of the cluster sign for it: "gantry token create --server" makes their tokens',
      );
}

/** The signer finds out itself who the task is. */
function decideTask({ request, task }: Asking): Verdict {
  const own = nodeOf(request);
  const isOwn = own !== undefined && task?.spec.nodeName === own && !isTerminal(task.status.phase);
  return isOwn
    ? approved('OwnTask', 'a node asks for a task that it runs')
    : denied('OtherTask', 'only the node that runs a task has certificates for it');
}

function isOneOf({ spec: { groups = [] } }: SigningRequest, wanted: readonly string[]): boolean {
  return groups.some((group) => wanted.includes(group));
}

/** The node that asks. */
function nodeOf({ spec: { username = '', groups = [] } }: SigningRequest): string | undefined {
  const isNode = username.startsWith(nodeUserPrefix) && groups.includes('system:nodes');
  return isNode ? username.slice(nodeUserPrefix.length) : undefined;
}

const approved = (reason: string, message: string): Verdict => ({ type: 'Approved', reason, message });
const denied = (reason: string, message: string): Verdict => ({ type: 'Denied', reason, message });
