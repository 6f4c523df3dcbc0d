/** Which requests for certificates are approved by themselves. */
import { expect, it } from 'vitest';
import type { AskedCertificate } from '../../../api/kinds/certificates/signers.ts';
import { decideApproval } from '../../../controllers/certificate-signer/decide-approval.ts';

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
/** Has the name of a node, and is none. */
const impostor = { ...n1, groups: ['system:authenticated'] };

function decide(
  signerName: string,
  who: { username: string; groups: string[] },
  { node, hosts = [], organizations = ['system:nodes'], living = '', vouched = 'n1,10.0.0.1' }: Case,
) {
  const asked: AskedCertificate = {
    commonName: `system:node:${node}`,
    organizations,
    names: hosts.map((value) => ({ type: /^[\d.]+$/.test(value) ? 'ip' : 'dns', value })),
  };
  const request = {
    apiVersion: 'certificates.k8s.io/v1',
    kind: 'CertificateSigningRequest',
    metadata: { name: 'a', annotations: { 'gantry.dev/vouched-hosts': vouched } },
    spec: { request: '', signerName, usages: usages[signerName] ?? [], ...who },
    status: {},
  };
  return decideApproval({ request, asked, isLiving: (name) => name === living });
}

interface Case {
  node: string;
  hosts?: string[];
  organizations?: string[];
  living?: string;
  vouched?: string;
}

it.each([
  ['a machine with a token becomes a node', nodeClient, machine, { node: 'n1' }, 'Approved'],
  ['also in place of one that is lost', nodeClient, machine, { node: 'n1', living: 'n2' }, 'Approved'],
  ['not in place of one that lives', nodeClient, machine, { node: 'n1', living: 'n1' }, 'Denied'],
  [
    'nor somebody else than a node',
    nodeClient,
    machine,
    { node: 'n1', organizations: ['system:masters'] },
    'Denied',
  ],
  ['a node renews its own', nodeClient, n1, { node: 'n1', living: 'n1' }, 'Approved'],
  ['not those of others', nodeClient, n1, { node: 'n2' }, 'Denied'],
  ['people ask people', nodeClient, jane, { node: 'n1' }, undefined],
  ['a name makes no node', nodeClient, impostor, { node: 'n1' }, undefined],
  ['a node serves as itself', nodeServer, n1, { node: 'n1', hosts: ['n1', '10.0.0.1'] }, 'Approved'],
  ['at other addresses if people say so', nodeServer, n1, { node: 'n1', hosts: ['10.0.0.9'] }, 'Undecided'],
  ['also where nothing is known', nodeServer, n1, { node: 'n1', hosts: ['n1'], vouched: '' }, 'Undecided'],
  ['not as another', nodeServer, n1, { node: 'n2', hosts: ['n1'] }, 'Denied'],
  ['not without any host', nodeServer, n1, { node: 'n1' }, 'Denied'],
  ['a token serves nothing', nodeServer, machine, { node: 'n1', hosts: ['n1'] }, undefined],
  ['a server signs by itself', authority, server, { node: 'n1' }, 'Approved'],
  ['a node does not', authority, n1, { node: 'n1' }, 'Denied'],
  ['nor a machine that is to be one', authority, machine, { node: 'n1' }, 'Denied'],
  ['signers of others are their business', 'example.com/web', server, { node: 'n1' }, undefined],
])('%s', (_fact, signer, who, what, verdict) => {
  expect(decide(signer, who, what)?.type).toBe(verdict);
});
