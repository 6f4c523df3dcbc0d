// @module-tag release
/**
 * Follows docs/getting-started/rented-machines.md with three kinds of server, and two nodes behind different home
 * routers. One node's router has a small MTU, and drops larger packets without saying so. Like most home routers, it
 * clamps the segment size of TCP, which does not help a tunnel.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  exampleRepository,
  openShell,
  runSteps,
  tutorialImages,
  tutorialSteps,
} from '../../docs/tutorial-steps.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs } from '../../kit/prerequisites.ts';
import type { Machine } from '../../kit/world/machine.ts';
import { World } from '../../kit/world/world.ts';
import {
  captured,
  deployWeb,
  expectAllPairs,
  joinCommandIn,
  marker,
  publishWebImage,
  rentedPrerequisites,
  servingNodes,
} from './rented-cluster.ts';

describe('rented servers and home nodes', { ...needs(...rentedPrerequisites), timeout: 600_000 }, () => {
  let world: World;
  let nat: Machine;
  let open: Machine;
  let dual: Machine;
  let left: Machine;
  let right: Machine;
  let laptop: Machine;
  const all = () => [nat, open, dual, left, right];

  beforeAll(async () => {
    world = await World.create();
    await publishWebImage(world);
    nat = await world.add('rented-nat', 'nat');
    open = await world.add('rented-public', 'public');
    dual = await world.add('rented-dual', 'dual');
    left = await world.add('rented-left', 'home');
    right = await world.add('rented-right', 'home');
    laptop = await world.add('rented-laptop', 'home');
    await world.network.onRouter(`ip link set ${await world.network.portOf(right.address)} mtu 1300
      nft 'add table ip silent; add chain ip silent out { type filter hook output priority 0; }'
      nft add rule ip silent out icmp type destination-unreachable icmp code frag-needed drop
      nft 'add chain ip silent clamp { type filter hook forward priority 0; }'
      nft 'add rule ip silent clamp tcp flags & syn == syn tcp option maxseg size set 1260'`);
  }, 300_000);
  afterAll(() => world.remove(), 300_000);

  it('form a cluster', async () => {
    const output = await nat.root.sh(`gantry server --external-address ${nat.publicAddress} --timeout 3m`);
    const token = await nat.root.sh('gantry token create --server');
    await open.root.sh(`gantry join ${nat.publicAddress} --server --token ${token} --timeout 3m`);
    await dual.root.sh(`gantry join ${nat.address} --server --token ${token} --timeout 3m`);
    await Promise.all([left, right].map(({ root }) => root.sh(`${joinCommandIn(output)} --timeout 3m`)));
    // Two machines of one private network use it.
    expect(await dual.root.sh('wg show gantry-wg endpoints')).toContain(`${nat.address}:51820`);
  });

  it('serve a copy of the kubeconfig, which keeps its server', async () => {
    await laptop.user.write({ '.kube/config': await nat.root.sh('cat /etc/gantry/admin.kubeconfig') });
    expect((await laptop.user.sh('gantry get nodes')).match(/ Ready /g)).toHaveLength(5);
    const server = await laptop.user.sh("kubectl config view -o jsonpath='{.clusters[0].cluster.server}'");
    expect(server).toBe(`https://${nat.publicAddress}:6443`);
  });

  it('pass the test of gantry doctor', async () => {
    expect(await open.root.sh('gantry doctor --test')).toMatch(/\b0 failures/);
  });

  it('encrypt the traffic of all pairs of tasks, and of the host network', async () => {
    await deployWeb(laptop.user, 5);
    await right.root.sh('echo host >index.html; busybox httpd -p 8099');
    const address = await right.root.sh(`node -p 'require("/etc/gantry/machine.json").address'`);
    const packets = await captured(world, async () => {
      await expectAllPairs(laptop.user, all());
      for (const { root } of [nat, left])
        expect(await root.sh(`curl -m 9 "${address}:8099/?${marker}"`)).toBe('host');
    });
    expect(packets.length).toBeGreaterThan(1_000_000);
    expect(packets.includes(marker)).toBe(false);
  });

  it("serve the tutorial's application over HTTPS", async () => {
    await world.publish(...tutorialImages);
    const steps = tutorialSteps({
      [exampleRepository]: 'https://git.test/shop.git',
      ':20443': '',
      'shop.localhost': 'shop.example.com',
      // The first edit is skipped.
      Welcome: 'Hello',
    }).filter(({ section }) => section !== 'Run it and edit it');
    await laptop.root.sh(`echo ${nat.publicAddress} shop.example.com >>/etc/hosts`);
    const shell = await openShell(laptop.user);
    await runSteps(
      shell,
      steps.slice(
        0,
        steps.findIndex(({ code }) => code.includes('visitor=$!')),
      ),
    );
    shell.end();
    const addresses = await laptop.user.sh(
      "kubectl get ingress -n shop -o jsonpath='{.items[0].status.loadBalancer.ingress[*].ip}'",
    );
    expect(addresses.split(' ').sort()).toEqual([nat, open, dual].map(({ publicAddress }) => publicAddress));
    for (const address of addresses.split(' '))
      await laptop.user.sh(
        `curl -fsS --cacert ca.crt --resolve shop.example.com:443:${address} https://shop.example.com`,
      );
  });

  it('answer only on the documented TCP ports', async () => {
    const scan = `let next = 1; const open = [];
      const probe = (port) => new Promise((done) => {
        const socket = net.connect({ host: process.argv[1], port, timeout: 2000 }, () => open.push(port));
        for (const event of ['connect', 'error', 'timeout']) socket.on(event, () => done(socket.destroy()));
      });
      const worker = async () => { while (next < 65536) await probe(next++); };
      Promise.all(Array.from({ length: 200 }, worker)).then(() => console.log(open.sort((a, b) => a - b).join()));`;
    await laptop.user.write({ 'scan.js': scan });
    for (const { publicAddress } of [nat, open, dual])
      expect(await laptop.user.sh(`node -e "$(cat scan.js)" ${publicAddress}`)).toBe('80,443,6443');
  });

  it('take a node out of service while its tunnels are blocked', async () => {
    await world.network.onRouter(`nft 'add chain ip silent block { type filter hook forward priority -1; }'
      nft add rule ip silent block ip saddr ${left.address} udp dport 51820 drop`);
    await eventuallyPasses(async () => expect(await servingNodes(laptop.user)).not.toContain(left.name));
    expect(await laptop.user.sh(`gantry describe node ${left.name}`)).toContain('allow UDP port 51820');
    await world.network.onRouter('nft flush chain ip silent block');
    await eventuallyPasses(async () => expect(await servingNodes(laptop.user)).toHaveLength(5));
  });

  it('follow a new address of a server and of a node', async () => {
    await world.network.renumber(open, '203.0.113.111');
    await world.network.renumber(left, left.address.replace(/\d+$/, '77'));
    const external = `kubectl get node ${open.name} -o jsonpath='{.status.addresses[?(@.type=="ExternalIP")].address}'`;
    await eventuallyPasses(async () => expect(await laptop.user.sh(external)).toBe('203.0.113.111'), 180_000);
    await expectAllPairs(laptop.user, all(), 120_000);
    expect(await laptop.user.sh('kubectl --server https://203.0.113.111:6443 get nodes')).toContain(
      open.name,
    );
  });

  it('survive the loss of the first server, which may have been the relay', async () => {
    await laptop.user.sh('gantry get nodes');
    await world.network.onRouter(`ip link set ${await world.network.portOf(nat.address)} down`);
    await expectAllPairs(open.root, [open, dual, left, right], 180_000);
    expect(await laptop.user.sh('gantry get nodes')).toContain(dual.name);
  });

  it('revoke the key of a removed server', async () => {
    const key = await nat.root.sh('wg show gantry-wg public-key');
    await eventuallyPasses(() => open.root.sh(`gantry remove node/${nat.name}`), 180_000);
    await eventuallyPasses(async () =>
      expect(await left.root.sh('wg show gantry-wg peers')).not.toContain(key),
    );
    const port = await world.network.onRouter("ip -brief link | sed -n 's/@.* DOWN .*//p'");
    await world.network.onRouter(`ip link set ${port} up; ip route add ${nat.address} dev ${port}`);
    await eventuallyPasses(async () =>
      expect((await nat.root.try('gantry server --timeout 5s')).stderr).toContain('was removed'),
    );
  });
});
