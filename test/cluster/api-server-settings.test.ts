/**
 * Tests that `--audit-policy-file` and `--apiserver-flag` are validated, saved and passed to the API server.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { type ApiServerOptions, apiServerSettingsArgs } from '../../cluster/api-server-settings.ts';
import { ReservedPorts } from '../../cluster/host/ports.ts';
import { machineHome } from '../../cluster/install/machine-home.ts';
import { planServer } from '../../cluster/install/plan-machine.ts';
import { type ClusterRecord, clusterHome } from '../../cluster/local/cluster-home.ts';
import { planCluster } from '../../cluster/local/plan.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-audit-policy-'));
afterAll(() => rmSync(directory, { recursive: true }));

function policyFile(level: string): string {
  const file = join(directory, `${level}.yaml`);
  writeFileSync(file, `apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: ${level}}]`);
  return file;
}

function planUp(flags: ApiServerOptions, known?: ClusterRecord): Promise<ClusterRecord> {
  const home = clusterHome('dev', { home: '/home/ann', isRoot: false });
  const ports = new ReservedPorts();
  const options = { name: 'dev', nodes: '0', ...flags };
  const machine = { namespaces: false, driver: 'unconfined', hasPort: async () => true } as const;
  return planCluster({ home, known, options, ports, ...machine }).finally(() => ports.release());
}

const file = policyFile('Metadata');
const given = { auditPolicyFile: relative('.', file), apiserverFlag: ['namespace-storage-limit=2Gi'] };
const args = ['--audit-policy-file', file, '--namespace-storage-limit=2Gi'];
const cleared = { auditPolicyFile: '', apiserverFlag: [''] };

it('gantry up remembers the settings until they are cleared', async () => {
  const known = await planUp({}, await planUp(given));
  expect(apiServerSettingsArgs(known)).toEqual(args);
  expect(apiServerSettingsArgs(await planUp(cleared, known))).toEqual([]);
});

it('gantry server remembers the settings until they are cleared', () => {
  const flags = { configDir: '/c', dataDir: '/d', runDir: '/r' };
  const home = machineHome({ config: '/c', data: '/d', run: '/r' });
  const context = { home, facts: { hostName: 'alpha', addresses: ['10.0.0.10'] } };
  const known = planServer(planServer(undefined, { ...flags, ...given }, context), flags, context);
  expect(apiServerSettingsArgs(known.server!)).toEqual(args);
  expect(apiServerSettingsArgs(planServer(known, { ...flags, ...cleared }, context).server!)).toEqual([]);
});

it.each<[ApiServerOptions, string]>([
  [{ auditPolicyFile: policyFile('All') }, 'All.yaml: rules[0].level: '],
  [{ auditPolicyFile: join(directory, 'none.yaml') }, 'cannot read the audit policy: ENOENT'],
  [
    { apiserverFlag: ['store=memory'] },
    '"store=memory" must be NAME=VALUE with one of these names: audit-log-maxsize',
  ],
  [{ apiserverFlag: ['namespace-write-rate=fast'] }, '--namespace-write-rate must be a positive quantity'],
  [
    { apiserverFlag: ['service-account-issuer=http://id.example.com'] },
    '--service-account-issuer must be an https URL',
  ],
  [{ apiserverFlag: ['service-account-jwks-uri=/keys'] }, '--service-account-jwks-uri must be an https URL'],
  [{ apiserverFlag: ['api-audiences=a,,b'] }, '--api-audiences must be a list of at most 10 names'],
  [{ apiserverFlag: ['processes=2'] }, '--processes 2 requires Linux and an etcd store'],
  [{ apiserverFlag: ['max-streams=0'] }, '--max-streams must be a positive integer, not "0"'],
])('invalid settings are rejected before anything starts (%#)', async (flags, message) => {
  await expect(planUp(flags)).rejects.toThrow(message);
});
