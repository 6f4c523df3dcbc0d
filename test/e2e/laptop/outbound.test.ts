// @module-tag ci
/** A local cluster's outbound traffic, on a laptop with a stub resolver, ufw, a VPN and a changing network. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import type { Account } from '../../kit/world/account.ts';
import type { Machine } from '../../kit/world/machine.ts';
import { serversAddress } from '../../kit/world/network.ts';
import { World, worldPrerequisites } from '../../kit/world/world.ts';

/** dnsmasq takes the address and the files of systemd-resolved, and knows one name of the VPN. */
const stubResolver = `mkdir -p /run/systemd/resolve
echo nameserver 127.0.0.53 >/run/systemd/resolve/stub-resolv.conf
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
dnsmasq -C /dev/null --no-resolv --bind-interfaces --listen-address=127.0.0.53 --server=${serversAddress} \
  --local=/corp.test/ --host-record=wiki.corp.test,10.200.0.9 --pid-file=/run/stub.pid`;

/** Like wg-quick and Tailscale, this VPN keeps its routes in a table of its own. They cover most of the bridges' pool. */
const vpn = `ip netns add office
ip link add vpn0 up mtu 1280 type veth peer name eth0 mtu 1280 netns office
ip address add 100.64.0.2/30 dev vpn0
ip -n office link set eth0 up; ip -n office address add 100.64.0.1/30 dev eth0
ip -n office address add 10.200.0.9/32 dev eth0
for range in 10.200.0.0/14 10.204.0.0/15 10.206.0.0/16; do ip route add $range via 100.64.0.1 table 52; done
ip rule add lookup 52
mkdir /srv; seq 100000 >/srv/large; echo page >/srv/index.html
nsenter --net=/run/netns/office busybox httpd -h /srv`;

const machineState = `iptables -S; ip6tables -S; nft list tables | sort; ip -brief link; ip netns; cat /proc/self/mounts
sysctl net.ipv4.ip_forward net.ipv6.conf.all.forwarding`;

const pod = (name: string, nodeName: string, image = 'registry.test/busybox:1') => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name },
  spec: {
    nodeName,
    securityContext: { runAsUser: 1000 },
    terminationGracePeriodSeconds: 0,
    containers: [{ name, image, command: ['httpd', '-f', '-h', '/etc'] }],
  },
});

describe('outbound traffic', needs(...worldPrerequisites, program('ufw'), program('slirp4netns')), () => {
  let world: World;

  beforeAll(async () => {
    world = await World.create();
    await world.startServers();
    await world.publish(...[1, 2, 3].map((tag) => `registry.test/busybox:${tag}`));
  });
  afterAll(() => world.remove());

  describe.each(['root', 'user'] as const)('of a cluster that %s runs', (who) => {
    let laptop: Machine;
    let owner: Account;
    let before: string;
    const saved = async (file: string) => JSON.parse(await owner.sh(`cat ~/.gantry*/dev/${file}`));
    const fetchIn = (url: string, from = 'one') =>
      owner.sh(`kubectl exec ${from} -- timeout 10 wget -qO- http://${url}`);
    const reaches = (url: string) => eventually(`a task reaches ${url}`, () => fetchIn(url));
    const start = (...items: object[]) =>
      owner.sh('kubectl create -f -; kubectl wait pods --all --for=condition=Ready --timeout=120s', {
        input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
      });
    const otherNode = async () =>
      `${await owner.sh("kubectl get pod two -o 'jsonpath={.status.podIP}'")}/hostname`;

    beforeAll(async () => {
      laptop = await world.add(`of-${who}`, 'home', { fromCheckout: true });
      owner = laptop[who];
      await laptop.root.sh(`${stubResolver}\n${vpn}\nufw logging off; ufw --force enable; ufw allow 8001
        busybox httpd -h /srv -p 127.0.0.1:8000; busybox httpd -h /srv -p 8001`);
      before = await laptop.root.sh(machineState);
      await owner.sh('umask 077; gantry up --nodes 2 --timeout 3m');
      await start(pod('one', 'n1'), pod('two', 'n2'));
    });

    it("reaches the internet and the VPN through the laptop's resolver, without forwarding", async () => {
      expect(await fetchIn('www.test/address')).toBe(laptop.publicAddress);
      expect((await fetchIn('wiki.corp.test/large')).split('\n')).toHaveLength(100_000);
      expect((await saved('cluster.json')).bridge.subnet).toMatch(/^10\.207\./);
      expect(await laptop.root.sh('sysctl -n net.ipv4.ip_forward; nft list tables')).not.toMatch(/^1|nat/);
    });

    it("reaches the laptop's open ports, but not those on its localhost", async () => {
      const { bridge, gateway } = await saved('cluster.json');
      for (const host of [bridge.address, laptop.address]) expect(await fetchIn(`${host}:8001`)).toBe('page');
      // slirp4netns translates every address of its link to localhost.
      for (const host of [gateway.address, laptop.address, '169.254.213.2', '169.254.213.9'])
        await expect(fetchIn(`${host}:8000`)).rejects.toThrow(/refused/);
    });

    it("lets the API server call a webhook on the laptop's localhost", async () => {
      await owner.background('exec socat -u TCP-LISTEN:9443,bind=127.0.0.1,readbytes=1 CREATE:called');
      await owner.write({
        'hook.yaml': `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration,
          metadata: {name: hook}, webhooks: [{name: hook.example.com, sideEffects: None, failurePolicy: Ignore,
          admissionReviewVersions: [v1], clientConfig: {url: 'https://127.0.0.1:9443'},
          rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]}]}`,
      });
      await owner.sh('kubectl create -f hook.yaml');
      await eventually('the webhook has had a connection', () =>
        owner.sh('kubectl create configmap probe --dry-run=server; test -s called'),
      );
    });

    it("survives a reset of the firewall, and Docker's forwarding policy", async () => {
      await laptop.root.sh(`iptables-save | grep -v gantry-local | iptables-restore
        iptables -P FORWARD DROP; sysctl -w net.ipv4.ip_forward=1`);
      expect(await reaches(await otherNode())).toBe('two');
      await reaches('www.test');
      await laptop.root.sh('sysctl -w net.ipv4.ip_forward=0');
    });

    it('pulls and resolves if the only name server has an IPv6 address', async () => {
      await laptop.root.sh(`dnsmasq -C /dev/null --no-resolv --bind-interfaces --listen-address=::1 --server=${serversAddress}
        echo nameserver ::1 >/etc/resolv.conf`);
      await start(pod('six', 'n1', 'registry.test/busybox:3'));
      expect(await fetchIn('www.test/address', 'six')).toBe(laptop.publicAddress);
    });

    it('resolves through a link into /var/run, and past a name server that is down', async () => {
      await laptop.root.sh(`printf 'nameserver 127.0.0.%s\\n' 54 53 >/run/systemd/resolve/other.conf
        ln -sf /var/run/systemd/resolve/other.conf /etc/resolv.conf`);
      expect(await fetchIn('www.test/address')).toBe(laptop.publicAddress);
    });

    it('follows the laptop to a network with another address and name server', async () => {
      const [address, router] = ['77', '1'].map((host) => laptop.address.replace(/\d+$/, host));
      await world.network.onRouter(`ip route add ${address} $(ip route show ${laptop.address} | grep -o 'dev [^ ]*')
        nft add rule ip world outbound ip saddr ${address} snat to 203.0.113.77`);
      await laptop.root.sh(`ip -4 address flush dev eth0; ip address add ${address}/24 dev eth0
        ip route add default via ${router}; kill $(cat /run/stub.pid)
        echo nameserver ${serversAddress} >/etc/resolv.new; mv /etc/resolv.new /etc/resolv.conf`);
      expect(await reaches('www.test/address')).toBe('203.0.113.77');
      await reaches(`${(await saved('cluster.json')).bridge.address}:8001`);
    });

    it('recovers when the processes that keep its network are killed', async () => {
      const { parts } = await saved('parts.json');
      const holder = who === 'user' ? (await saved('namespaces.json')).holder.pid : '';
      await owner.sh(`kill -KILL ${parts.gateway.pid} ${holder}`);
      await reaches('www.test');
      await owner.sh('gantry up --timeout 3m');
      expect(await owner.sh('kubectl get pod one --no-headers')).toMatch(/Running +0 /);
    });

    it('pulls through a proxy on localhost, where nothing else gets out', { tags: ['release'] }, async () => {
      await laptop.root.background('exec socat TCP-LISTEN:7890,bind=127.0.0.1,fork TCP:proxy.test:3128');
      await laptop.root.sh('ufw reject out 80,443/tcp');
      await owner.sh('export https_proxy=localhost:7890 http_proxy=localhost:7890; gantry up --timeout 3m');
      await start(pod('three', 'n1', 'registry.test/busybox:2'));
      expect(await fetchIn('www.test/address', 'three')).toBe(serversAddress);
      await laptop.root.sh('ufw delete reject out 80,443/tcp');
    });

    it('stays offline from --offline until --offline=false', async () => {
      const agent = (await saved('parts.json')).parts['node-n1'];
      await owner.sh('gantry up --offline --port 7450 --timeout 3m');
      expect((await saved('parts.json')).parts['node-n1'].pid).not.toBe(agent.pid);
      expect(await owner.sh('gantry up --timeout 3m')).toContain('offline');
      expect(await reaches(await otherNode())).toBe('two');
      const probe = `kubectl exec one -- sh -c 'nc -w 2 ${serversAddress} 80 </dev/null || echo closed'`;
      expect(await owner.sh(probe)).toBe('closed');
      await owner.sh('gantry up --offline=false --timeout 3m');
      await reaches('www.test');
      expect(await owner.sh(probe)).toBe('');
    });

    it('leaves no rule, mount or process behind', async () => {
      await owner.sh('gantry down');
      expect(await laptop.root.sh(machineState)).toBe(before);
      expect(await laptop.root.sh('ps -eo stat=,comm=')).not.toMatch(/^[^Z].*(slirp|sleep|node|conmon)/m);
    });
  });
});
