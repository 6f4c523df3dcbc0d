// @module-tag release
/** A node whose kernel has WireGuard joins a server that uses wireguard-go. The node is an emulated guest behind NAT. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs } from '../../kit/prerequisites.ts';
import { type Guest, guestPrerequisites } from '../../kit/world/guest.ts';
import type { Machine } from '../../kit/world/machine.ts';
import { World, worldPrerequisites } from '../../kit/world/world.ts';
import { joinCommandIn, publishWebImage } from './rented-cluster.ts';

const patienceMs = 120_000;

/** A web server that answers with its node's name, and its Service. */
function webOn(node: string): object {
  const [metadata, labels] = [{ name: node }, { app: node }];
  const script = `echo ${node} | tee /tmp/index.html; exec httpd -f -p 8080 -h /tmp`;
  const containers = [{ name: 'web', image: 'busybox:1', command: ['sh', '-c', script] }];
  const spec = { nodeSelector: { 'kubernetes.io/hostname': node }, containers };
  const items = [
    { apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, labels }, spec },
    { apiVersion: 'v1', kind: 'Service', metadata, spec: { selector: labels, ports: [{ port: 8080 }] } },
  ];
  return { apiVersion: 'v1', kind: 'List', items };
}

describe("the kernel's WireGuard", {
  ...needs(...worldPrerequisites, ...guestPrerequisites),
  timeout: 1_000_000,
}, () => {
  let world: World;
  let server: Machine;
  let guest: Guest;

  beforeAll(async () => {
    world = await World.create();
    await publishWebImage(world);
    server = await world.add('wg-server', 'public');
    guest = await world.addGuest('wg-guest', 'home');
  }, 1_000_000);
  afterAll(() => world?.remove());

  it('is used by the ordinary join command', async () => {
    // Emulation makes the node start too slowly for the default timeout.
    await guest.sh(`${joinCommandIn(await server.root.sh('gantry server'))} --timeout 6m`);
    const details = await guest.sh('/opt/release/dist/engines/fallback/ip -d link show gantry-wg');
    expect(details).toMatch(/^\s+wireguard /m);
    expect(await guest.sh('cat /proc/[0-9]*/comm 2>/dev/null || true')).not.toContain('wireguard-go');
    // A server on a host whose own kernel has WireGuard uses that.
    const hostHasIt = (await server.root.try('ip link add probe type wireguard')).exitCode === 0;
    expect(await server.root.sh('ip -d link show gantry-wg')).toMatch(
      hostHasIt ? /^\s+wireguard /m : /^\s+tun /m,
    );
  });

  it('carries Services in both directions, logs and exec', async () => {
    for (const { name } of [server, guest])
      await server.root.sh('gantry apply -f -', { input: JSON.stringify(webOn(name)) });
    const answers = (command: string, output: string) =>
      eventuallyPasses(async () => expect(await server.root.sh(command)).toBe(output), patienceMs);
    await answers('gantry logs pod/wg-guest', 'wg-guest');
    await answers('gantry exec pod/wg-server -- curl -fsS -m 10 wg-guest:8080', 'wg-guest');
    await answers('gantry exec pod/wg-guest -- curl -fsS -m 10 wg-server:8080', 'wg-server');
  });
});
