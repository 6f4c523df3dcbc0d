/** Tests which CertificateSigningRequests are approved automatically. */
import { expect, it } from 'vitest';
import type { RequestedCertificate } from '../../../../api/kinds/certificates/signers.ts';
import { decideApproval } from '../../../../controllers/access/certificate-signer/decide-approval.ts';

const nodeClient = 'kubernetes.io/kube-apiserver-client-kubelet';
const nodeServer = 'kubernetes.io/kubelet-serving';
const authority = 'gantry.dev/authority';
const usages: Record<string, string[]> = {
  [nodeClient]: ['digital signature', 'client auth'],
  [nodeServer]: ['digital signature', 'server auth'],
  [authority]: ['cert sign'],
};

const machine = {
  username: 'system:bootstrap:abcdef',
  groups: ['system:bootstrappers', 'system:authenticated'],
};
const server = { ...machine, groups: [...machine.groups, 'system:bootstrappers:servers'] };
const n1 = { username: 'system:node:n1', groups: ['system:nodes', 'system:authenticated'] };
const jane = { username: 'jane', groups: ['system:authenticated'] };
/** A user that has a node's username but is not in the system:nodes group. */
const impostor = { ...n1, groups: ['system:authenticated'] };

function decide(
  signerName: string,
  who: { username: string; groups: string[] },
  { node, hosts = [], organizations = ['system:nodes'], living = '', verified = 'n1,10.0.0.1' }: Case,
) {
  const requested: RequestedCertificate = {
    commonName: `system:node:${node}`,
    organizations,
    names: hosts.map((value) => ({ type: /^[\d.]+$/.test(value) ? 'ip' : 'dns', value })),
  };
  const request = {
    apiVersion: 'certificates.k8s.io/v1',
    kind: 'CertificateSigningRequest',
    metadata: { name: 'a', annotations: { 'gantry.dev/vouched-hosts': verified } },
    spec: { request: '', signerName, usages: usages[signerName] ?? [], ...who },
    status: {},
  };
  return decideApproval({ request, requested, isNodeAlive: (name) => name === living });
}

interface Case {
  node: string;
  hosts?: string[];
  organizations?: string[];
  living?: string;
  verified?: string;
}

it.each([
  ['a machine with a token becomes a node', nodeClient, machine, { node: 'n1' }, 'Approved'],
  ['a machine may replace a lost node', nodeClient, machine, { node: 'n1', living: 'n2' }, 'Approved'],
  ['a machine may not replace a live node', nodeClient, machine, { node: 'n1', living: 'n1' }, 'Denied'],
  [
    'a machine may not request another group',
    nodeClient,
    machine,
    { node: 'n1', organizations: ['system:masters'] },
    'Denied',
  ],
  ['a node renews its own', nodeClient, n1, { node: 'n1', living: 'n1' }, 'Approved'],
  ['a node may not renew for another node', nodeClient, n1, { node: 'n2' }, 'Denied'],
  ['a request from a user needs manual approval', nodeClient, jane, { node: 'n1' }, undefined],
  ['a node username without the group is not approved', nodeClient, impostor, { node: 'n1' }, undefined],
  ['a node serves as itself', nodeServer, n1, { node: 'n1', hosts: ['n1', '10.0.0.1'] }, 'Approved'],
  ['other addresses need manual approval', nodeServer, n1, { node: 'n1', hosts: ['10.0.0.9'] }, 'Undecided'],
  [
    'unverified hosts need manual approval',
    nodeServer,
    n1,
    { node: 'n1', hosts: ['n1'], verified: '' },
    'Undecided',
  ],
  ['a node may not serve as another node', nodeServer, n1, { node: 'n2', hosts: ['n1'] }, 'Denied'],
  ['a serving certificate needs a host', nodeServer, n1, { node: 'n1' }, 'Denied'],
  [
    'a bootstrap token gets no serving certificate',
    nodeServer,
    machine,
    { node: 'n1', hosts: ['n1'] },
    undefined,
  ],
  ['a server gets an intermediate CA', authority, server, { node: 'n1' }, 'Approved'],
  ['a node gets no intermediate CA', authority, n1, { node: 'n1' }, 'Denied'],
  ['a joining node gets no intermediate CA', authority, machine, { node: 'n1' }, 'Denied'],
  ['third-party signers are ignored', 'example.com/web', server, { node: 'n1' }, undefined],
])('%s', (_fact, signer, who, what, verdict) => {
  expect(decide(signer, who, what)?.type).toBe(verdict);
});
