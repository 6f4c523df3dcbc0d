/** Installs the release on freshly installed machines that really boot, and have neither Node.js nor a network. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { needs, root } from '../../kit/prerequisites.ts';
import { archiveName, debName, releaseArtifacts } from '../release/artifacts.ts';
import { BootedMachine } from './booted-machine.ts';
import { buildReleaseDisk, guestImages } from './guest-files.ts';
import { guestPatienceMs } from './guest-shell.ts';
import { curl, webApp } from './web-app.ts';

const patience = { timeout: 300_000, interval: 2000 };

const methods = {
  archive: {
    install: `sh /opt/install.sh --from /opt/${archiveName} server --timeout 10m`,
    share: '/usr/local/share',
    remove: 'sh /opt/install.sh --remove',
  },
  package: {
    install: `apt-get install -y /opt/${debName} >&2; gantry server --timeout 10m`,
    share: '/usr/share',
    remove: 'apt-get purge -y gantry',
  },
};

/** Each Debian release has a test file of its own, because both together would exceed the time of a shard. */
export function describeRelease(release: string): void {
  let scratch: string;
  let files: string | undefined;
  beforeAll(() => {
    scratch = mkdtempSync(join(tmpdir(), 'gantry-test-booted-'));
  });
  afterAll(() => rmSync(scratch, { recursive: true, force: true }));

  describe.each(['archive', 'package'] as const)(
    `a fresh ${release} machine with the %s`,
    { ...needs(root), timeout: 2 * guestPatienceMs },
    (method) => {
      const { install, share, remove } = methods[method];
      let machine: BootedMachine;
      let page: string;

      beforeAll(async () => {
        files ??= await buildReleaseDisk(await releaseArtifacts(), scratch);
        const own = join(scratch, method);
        mkdirSync(own);
        machine = new BootedMachine({ ...(await guestImages(release)), files, scratch: own });
        await machine.boot();
        await machine.run(
          "echo '/dev/ubdb /opt ext4 ro 0 0' >>/etc/fstab; mount /opt; : >/etc/apt/sources.list",
        );
      }, 6 * guestPatienceMs);
      afterEach(async ({ task }) => {
        const report = `journalctl -u gantry -n 60 --no-pager -o cat; gantry get tasks,events -A
          gantry logs task/ingress-0-0 -n kube-system -c proxy --tail 60`;
        if (task.result?.state === 'fail') console.error((await machine.try(report)).stdout);
      });
      afterAll(() => machine?.powerOff());

      const served = (): Promise<string> => vi.waitFor(() => machine.run(curl), patience);

      it('becomes a cluster, and needs no other package', async () => {
        const packages = 'dpkg --get-selections | cut -f1 | grep -vx gantry';
        const before = await machine.run(packages);
        expect(before).not.toMatch(/^(nodejs|runc|etcd-server|haproxy)$/m);
        expect(await machine.run(install)).toContain('web1 is Ready');
        expect(await machine.run(packages)).toBe(before);
        await machine.run(
          `ls ${share}/man/man1/gantry-server.1* ${share}/bash-completion/completions/gantry`,
        );
      });

      it('serves a Deployment with a volume behind an Ingress', async () => {
        await machine.run('gantry image load /opt/busybox.tar');
        await machine.run(
          `gantry apply -f - <<'END'\n${JSON.stringify(webApp({ replicas: 1, hasVolume: true }))}\nEND`,
        );
        page = await served();
        expect(page).toMatch(/^\d{10}$/);
      });

      it("does not size the proxy's tables for the million open files that systemd allows", async () => {
        const metrics = await machine.run('curl -fsS http://127.0.0.1:8404/metrics');
        const limit = Number(/^haproxy_process_max_sockets (\d+)$/m.exec(metrics)?.[1]);
        expect(limit).toBeGreaterThan(260_000);
        expect(limit).toBeLessThanOrEqual(262_144);
      });

      it('serves the same data after a reboot', async () => {
        await machine.reboot();
        expect(await served()).toBe(page);
      });

      it('keeps the data of the volume when Gantry is removed', async () => {
        await machine.run(`gantry leave --force; ${remove}`);
        expect(
          await machine.run("find /usr /etc /var/lib/gantry/* -name '*gantry*' -o -path '*gantry/releases'"),
        ).toBe('');
        const read = `image=$(find /var/lib/gantry -name '*.img'); directory=/var/lib/gantry
      if [ -n "$image" ]; then mount -o loop,ro "$image" /media; directory=/media; fi
      find $directory -name index.html -exec cat {} +`;
        expect(await machine.run(read)).toBe(page);
      });
    },
  );
}
