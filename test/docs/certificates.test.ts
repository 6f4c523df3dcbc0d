/** Tests the certificate script of the user guide with host names, several addresses and repeated runs. */
import { X509Certificate } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { root } from '../structure/source-tree.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-script-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

const run = (...args: string[]) =>
  execa('sh', [join(root, 'docs/examples/certificates.sh'), ...args], { cwd: directory, reject: false });
const read = (file: string): string => readFileSync(join(directory, file), 'utf8');
const serving = (): string => new X509Certificate(read('server/apiserver.crt')).subjectAltName ?? '';

it('the API server certificate can have a host name and several addresses', async () => {
  await run('prod', 'api.example.com,10.0.0.10,10.0.0.20', 'n1=10.0.0.11');
  expect(serving()).toContain('DNS:api.example.com, IP Address:10.0.0.10, IP Address:10.0.0.20');
  expect(read('admin/admin.kubeconfig')).toContain('server: "https://api.example.com:6443"');
});

it('a new API server address reissues only the API server certificate', async () => {
  await run('prod', '10.0.0.10', 'n1=10.0.0.11');
  const [node, key] = [read('nodes/n1/node.crt'), read('server/apiserver.key')];
  await run('prod', '10.0.0.99', 'n1=10.0.0.11');
  expect(serving()).toContain('IP Address:10.0.0.99');
  expect([read('nodes/n1/node.crt'), read('server/apiserver.key')]).toEqual([node, key]);
});

it.each([
  [['prod'], 'usage: certificates.sh CLUSTER SERVER NODE=ADDRESS…'],
  [['prod', '10.0.0.10', 'n1'], "'n1' is not NODE=ADDRESS"],
  [['prod', 'api server'], "'api server' is not a valid host name or IP address"],
])('invalid arguments create no files: %j', async (args, message) => {
  const { stderr, exitCode } = await run(...args);
  expect([exitCode, stderr]).toEqual([1, `certificates.sh: ${message}`]);
  expect(existsSync(join(directory, 'ca.key'))).toBe(false);
});
