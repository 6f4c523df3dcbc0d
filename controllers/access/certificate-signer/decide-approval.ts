/**
 * Decides which CertificateSigningRequests are approved automatically: those that nodes and servers submit
 * for themselves. All other requests are left for manual approval. Pure functions.
 */
import { bootstrapGroup, serversGroup } from '../../../api/kinds/access/bootstrap-secret.ts';
import {
  gantrySigners,
  kubernetesSigners,
  nodeUserPrefix,
  privilegedGroups,
  type RequestedCertificate,
  verifiedHosts,
  whyNotSigned,
} from '../../../api/kinds/certificates/signers.ts';
import type { SigningRequest } from '../../../api/kinds/certificates/signing-request.ts';
import type { Task } from '../../../api/kinds/resources.ts';
import { serviceSigner } from '../../../api/kinds/tasks/service-identity.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';

export interface ApprovalDecision {
  /** `Undecided` means that an administrator must review the request. The message explains why. */
  type: 'Approved' | 'Denied' | 'Undecided';
  reason: string;
  message: string;
}

export interface ApprovalInput {
  request: SigningRequest;
  requested: RequestedCertificate;
  /** Returns whether a node with this name exists and its agent is reporting status. */
  isNodeAlive: (node: string) => boolean;
  /**
   * The task for which the certificate is requested. Undefined if the request is not for a task, or if that
   * task does not exist.
   */
  task?: Task | undefined;
}

export function decideApproval(input: ApprovalInput): ApprovalDecision | undefined {
  const { request, requested } = input;
  const { signerName, usages = [] } = request.spec;
  const decision = decisions[signerName]?.(input);
  if (decision?.type !== 'Approved') return decision;
  const refusal = whyNotSigned(signerName, requested, usages);
  return refusal === undefined ? decision : denied('NotSignable', refusal);
}

const decisions: Record<string, (input: ApprovalInput) => ApprovalDecision | undefined> = {
  [kubernetesSigners.nodeClient]: decideNodeClient,
  [kubernetesSigners.nodeServer]: decideNodeServer,
  [gantrySigners.authority]: decideAuthority,
  [gantrySigners.storeAuthority]: decideAuthority,
  [serviceSigner]: decideTask,
};

function decideNodeClient({ request, requested, isNodeAlive }: ApprovalInput): ApprovalDecision | undefined {
  const [own, wanted] = [nodeOf(request), requested.commonName.slice(nodeUserPrefix.length)];
  if (own !== undefined)
    return own === wanted
      ? approved('Renewal', 'approved automatically: the node is renewing its own certificate')
      : denied('OtherNode', `node ${own} may not request a certificate for node ${wanted}`);
  if (!isOneOf(request, [bootstrapGroup])) return undefined;
  return isNodeAlive(wanted)
    ? denied(
        'NameTaken',
        `node ${wanted} already exists and its agent is running; choose another name, or stop that agent and wait until the node is not ready`,
      )
    : approved('Join', 'approved automatically: a new node is joining with a bootstrap token');
}

/**
 * Decides whether to approve a request for a node's serving certificate. Every host name and address in the
 * request must be verified as the node's own. Otherwise a node could obtain a certificate for the API
 * server's address, and impersonate the API server.
 */
function decideNodeServer({ request, requested }: ApprovalInput): ApprovalDecision | undefined {
  const own = nodeOf(request);
  if (own === undefined) return undefined;
  if (requested.commonName !== `${nodeUserPrefix}${own}`)
    return denied(
      'OtherNode',
      `node ${own} may not request a certificate for ${requested.commonName}; the common name must be the node's own user name, ${nodeUserPrefix}${own}`,
    );
  const verified = verifiedHosts(request.metadata);
  const foreign = requested.names.map(({ value }) => value).filter((host) => !verified.includes(host));
  return foreign.length === 0
    ? approved(
        'OwnHosts',
        'approved automatically: the node requested a serving certificate for its own name and address',
      )
    : {
        type: 'Undecided',
        reason: 'OtherHosts',
        message: `the signer cannot verify that ${foreign.join(', ')} belongs to node ${own} (verified hosts: ${verified.join(', ') || 'none'})`,
      };
}

function decideAuthority({ request }: ApprovalInput): ApprovalDecision | undefined {
  return isOneOf(request, [serversGroup, ...privilegedGroups])
    ? approved('Server', 'approved automatically: a control plane server requested an intermediate CA')
    : denied(
        'NoServer',
        'only control plane servers may request an intermediate CA; create a server token with "gantry token create --server"',
      );
}

/**
 * Decides whether to approve a request for a task's certificate. Only the node that runs the task may request
 * it. The names in the request need no check, because the signer works out the task's identity on its own.
 */
function decideTask({ request, task }: ApprovalInput): ApprovalDecision {
  const own = nodeOf(request);
  const isOwn = own !== undefined && task?.spec.nodeName === own && !isTerminal(task.status.phase);
  return isOwn
    ? approved('OwnTask', 'approved automatically: the node requested a certificate for a task that it runs')
    : denied('OtherTask', "a task's certificate may only be requested by the node that is running the task");
}

function isOneOf({ spec: { groups = [] } }: SigningRequest, wanted: readonly string[]): boolean {
  return groups.some((group) => wanted.includes(group));
}

/** Returns the name of the node that submitted the request, or undefined if the requester is not a node. */
function nodeOf({ spec: { username = '', groups = [] } }: SigningRequest): string | undefined {
  const isNode = username.startsWith(nodeUserPrefix) && groups.includes('system:nodes');
  return isNode ? username.slice(nodeUserPrefix.length) : undefined;
}

const approved = (reason: string, message: string): ApprovalDecision => ({
  type: 'Approved',
  reason,
  message,
});
const denied = (reason: string, message: string): ApprovalDecision => ({ type: 'Denied', reason, message });
