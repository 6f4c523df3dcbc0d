// @module-tag ci
/**
 * Tests membership changes with real etcd members over TLS, started with the same arguments that Gantry
 * servers use.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createCertificateAuthority, issueCertificate } from '../../../api/server/access/pki.ts';
import { EtcdEndpoints } from '../../../api/store/etcd-endpoints.ts';
import { membersOf, probeMembers } from '../../../api/store/etcd-members.ts';
import { openStore } from '../../../api/store/open-store.ts';
import { addMember, promoteLearners, removeMember, updatePeerUrl } from '../../../cluster/etcd/membership.ts';
import {
  clientEndpoint,
  memberArgs,
  peerUrl,
  type StoreMember,
  storeUrl,
} from '../../../cluster/etcd/store-member.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { put, write } from '../../api/store/backend.ts';
import { eventually } from '../../kit/eventually.ts';
import { freePorts } from '../../kit/free-port.ts';

let directory: string;
let members: StoreMember[];
let access: EtcdEndpoints;
const running = new Map<string, ChildProcess>();

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'gantry-members-'));
  const authority = await createCertificateAuthority();
  const identity = await issueCertificate(authority, {
    commonName: 'store',
    hosts: ['127.0.0.1'],
    usage: 'both',
    days: 1,
  });
  const files = {
    'ca.crt': authority.certPem,
    'member.crt': identity.certPem,
    'member.key': identity.keyPem,
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(directory, name), text);
  const ports = await freePorts(8);
  members = ['m1', 'm2', 'm3', 'm4'].map((name, at) => ({
    name,
    address: '127.0.0.1',
    clientPort: ports[2 * at]!,
    peerPort: ports[2 * at + 1]!,
  }));
  const [ca, cert, key] = await Promise.all(
    Object.keys(files).map((name) => readFile(join(directory, name))),
  );
  const endpoints = members.slice(0, 1).map(clientEndpoint);
  access = new EtcdEndpoints({ endpoints, tls: { ca: ca!, cert: cert!, key: key! }, clock: systemClock });
});
afterAll(async () => {
  access.close();
  await Promise.all([...running.keys()].map(kill));
  await rm(directory, { recursive: true, force: true });
});

async function start(member: StoreMember, joining?: string): Promise<void> {
  const args = memberArgs(member, { directory: join(directory, member.name), pki: directory, joining });
  const launcher = ['--pdeathsig', 'KILL', 'etcd', '--unsafe-no-fsync'];
  running.set(member.name, spawn('setpriv', [...launcher, ...args], { stdio: 'ignore' }));
  await eventually(`${member.name} is there`, async () =>
    (await membersOf(access)).some(({ name }) => name === member.name),
  );
}

async function kill(name: string): Promise<void> {
  const child = running.get(name);
  running.delete(name);
  if (!child || child.exitCode !== null || child.signalCode !== null) return;
  child.kill('SIGKILL');
  await once(child, 'exit');
}

async function joinAs(member: StoreMember): Promise<void> {
  await start(member, await addMember(access, member, systemClock));
  await promoteLearners(access, systemClock);
}

/** Returns the sorted member names, with learners in parentheses: `m1`, `(m2)`. */
async function memberNames(): Promise<string[]> {
  return (await membersOf(access)).map(({ name, isLearner }) => (isLearner ? `(${name})` : name)).sort();
}

test('etcd grows to three members, replaces one that lost its disk, changes the address of one, and removes one', async () => {
  const [first, second, third, spare] = members as [StoreMember, StoreMember, StoreMember, StoreMember];
  await start(first);
  const store = await openStore(storeUrl([first], directory), { clock: systemClock, logger: silentLogger });
  await write(store, put('/a', '1'));

  await joinAs(second);
  expect(await memberNames()).toEqual(['(m2)', 'm1']);
  await joinAs(third);
  expect(await memberNames()).toEqual(['m1', 'm2', 'm3']);

  await kill(second.name);
  await rm(join(directory, second.name), { recursive: true });
  await joinAs(second);
  expect(await memberNames()).toEqual(['m1', 'm2', 'm3']);

  await kill(third.name);
  const moved = { ...spare, name: third.name };
  await start(moved);
  await eventually('it serves at its new address', async () =>
    (await probeMembers(access)).some(({ status }) => status?.endpoint === clientEndpoint(moved)),
  );
  await expect(addMember(access, { ...third, name: 'm4' }, systemClock)).rejects.toThrow(
    /address of server m3, which now runs/,
  );
  await updatePeerUrl(access, moved, systemClock);
  expect((await membersOf(access)).map(({ peerUrl }) => peerUrl)).toContain(peerUrl(moved));
  await expect(addMember(access, third, systemClock)).rejects.toThrow(/a server named m3 is running/);
  expect(await memberNames()).toEqual(['m1', 'm2', 'm3']);

  await kill(third.name);
  await removeMember(access, third.name, systemClock);
  expect(await memberNames()).toEqual(['m1', 'm2']);
  const url = storeUrl([second], directory);
  const other = await openStore(url, { clock: systemClock, logger: silentLogger });
  expect((await other.get('/a')).kv?.value.toString()).toBe('1');
  await Promise.all([store.close(), other.close()]);
});
