/** Tests how an agent validates, reports and reloads its certificates. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  createCertificateAuthority,
  issueCertificate,
  type KeyPair,
} from '../../../api/server/access/pki.ts';
import { Credentials } from '../../../client/access/credentials.ts';
import { loadConfigFile } from '../../../client/access/kubeconfig.ts';
import { until } from '../../../client/testing/index.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import {
  certificateCondition,
  checkCertificateMatchesNode,
  ServingCertificate,
} from '../../../nodeagent/node/node-certificates.ts';
import { reasonOf } from '../../reason-of.ts';

const clock = new VirtualClock(Date.now());
const directory = mkdtempSync(join(tmpdir(), 'gantry-pki-'));
let authority: KeyPair;

const issue = (days: number): Promise<KeyPair> =>
  issueCertificate(authority, { commonName: 'system:node:w3', hosts: ['10.0.0.13'], usage: 'both', days });

function save({ certPem, keyPem }: KeyPair): void {
  writeFileSync(join(directory, 'node.crt'), certPem);
  writeFileSync(join(directory, 'node.key'), keyPem);
}

beforeAll(async () => {
  authority = await createCertificateAuthority();
  writeFileSync(join(directory, 'ca.crt'), authority.certPem);
  save(await issue(365));
  const kubeconfig = `
clusters: [{name: prod, cluster: {server: "https://10.0.0.10:6443", certificate-authority: ca.crt}}]
users: [{name: node, user: {client-certificate: node.crt, client-key: node.key}}]
contexts: [{name: prod, context: {cluster: prod, user: node}}]
current-context: prod`;
  writeFileSync(join(directory, 'node.kubeconfig'), kubeconfig);
});
afterAll(() => rmSync(directory, { recursive: true }));

it('the error names a missing certificate or kubeconfig file', async () => {
  await expect(ServingCertificate.open('/no/such')).rejects.toThrow('/no/such/ca.crt does not exist');
  expect(() => loadConfigFile('/no/such.kubeconfig')).toThrow('/no/such.kubeconfig does not exist');
});

it("another node's certificate is rejected with an error that names both nodes", async () => {
  const config = await loadConfigFile(join(directory, 'node.kubeconfig'));
  expect(checkCertificateMatchesNode(config, 'w3')).toBeUndefined();
  expect(reasonOf(() => checkCertificateMatchesNode(config, 'worker3')).message).toBe(
    '--name worker3 does not match the certificate in the kubeconfig, which is for system:node:w3',
  );
});

it('the condition reports a certificate that expires soon or is for another address', async () => {
  const tell = async (days: number, address: string) => {
    const { certPem: cert, keyPem: key } = await issue(days);
    return certificateCondition({ ca: '', cert, key }, { address, nowMs: clock.now() }).reason;
  };
  expect([await tell(365, '10.0.0.13'), await tell(365, '10.0.0.14')]).toEqual(['Valid', 'OtherAddress']);
  expect(await tell(1 / 1440, '10.0.0.13')).toBe('Ending');
});

it("the agent's client and server load a renewed certificate once its key is also in place", async () => {
  const credentials = new Credentials(await loadConfigFile(join(directory, 'node.kubeconfig')), clock);
  const serving = await ServingCertificate.open(directory);
  const served: string[] = [];
  const server = { renew: ({ cert }: { cert: string }) => void served.push(cert) };
  const following = serving.follow(server, { clock, logger: silentLogger }).start();
  const before = (await credentials.current()).clientCertificate;
  const renewed = await issue(365);
  writeFileSync(join(directory, 'node.crt'), renewed.certPem);
  await clock.advance(61_000);
  expect((await credentials.current()).clientCertificate).toBe(before);
  save(renewed);
  await clock.advance(61_000);
  expect((await credentials.current()).clientCertificate).toBe(renewed.certPem);
  await until(clock, () => served.at(-1) === renewed.certPem && serving.files.key === renewed.keyPem);
  await following.stop();
});
