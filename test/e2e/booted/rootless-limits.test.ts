// @module-tag release
/** The limits of an ordinary user's cluster, in a guest with cgroup v2 and systemd. Each command is a new login session. */
import { createWriteStream, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import { root } from '../../structure/source-tree.ts';
import { checkoutCommand } from '../built-command.ts';
import { bootGuest } from '../guest.ts';
import { guestKernel } from './guest-files.ts';
import { GuestShell, guestPatienceMs } from './guest-shell.ts';

const scratch = scratchPath('gantry-uml-');

class SessionGuest extends GuestShell {
  boot(kernel: string): void {
    mkdirSync(this.shared, { recursive: true });
    const words = [
      join(import.meta.dirname, 'user-session.sh'),
      this.shared,
      root,
      dirname(dirname(process.execPath)),
    ];
    const script = `exec sh ${words.map(shellQuoted).join(' ')}`;
    this.guest = bootGuest(scratch, script, { kernel, memory: '2048M', timeout: 2 * guestPatienceMs });
    this.guest.stdout?.pipe(createWriteStream(this.consoleLog));
  }
}

const guest = new SessionGuest(scratch);
const inSession = (script: string): Promise<string> =>
  guest.run(`runuser -l user -c ${shellQuoted(`set -e; ${script}`)} 2>&1`);
const up = 'gantry up --offline --timeout 5m --nodes';
const leftCgroups = "find /sys/fs/cgroup -name gantry -o -name 'gantry-*'";

/** Starts a Pod that is limited to 32 MiB and a fifth of a core. */
function start(name: string, script: string): Promise<string> {
  const resources = { limits: { cpu: '200m', memory: '32Mi' } };
  const containers = [{ name, image: 'busybox', command: ['sh', '-c', script], resources }];
  const spec = { nodeName: 'n1', restartPolicy: 'Never', containers };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec };
  return inSession(`echo ${shellQuoted(JSON.stringify(pod))} | gantry apply -f -`);
}

/** Runs a Pod, and returns the reason and the message of its container's end. */
async function run(name: string, script: string): Promise<string> {
  await start(name, script);
  const fields = ['reason', 'message'].map(
    (field) => `{.status.containerStatuses[0].state.terminated.${field}}`,
  );
  const read = async (): Promise<string | false> =>
    (await inSession(`gantry get pod ${name} -o 'jsonpath=${fields.join(' ')}'`)) || false;
  return String(await eventually(`${name} has ended`, read));
}

const takeMemory = 'dd if=/dev/zero of=/dev/null bs=64M count=1';

describe(
  'a rootless cluster on cgroup v2',
  needs(program('flex'), program('bison'), program('systemd-run')),
  () => {
    beforeAll(async () => {
      checkoutCommand();
      guest.boot(await guestKernel());
      await guest.run('loginctl enable-linger user');
    }, 1_800_000);
    afterAll(async () => {
      await guest.powerOff();
      rmSync(scratch, { recursive: true, force: true });
    });

    it("gets a cgroup from the user's systemd for all its nodes", async () => {
      expect(await inSession('cat /proc/self/cgroup')).toMatch(/session-\w+\.scope/);
      expect(await inSession(`${up} 2`)).not.toContain('limits');
      expect(
        (await inSession('gantry get nodes -o json')).match(/rootless containers, limited by cgroup v2/g),
      ).toHaveLength(2);
    });

    it('kills a container at its memory limit', async () => {
      expect(await run('eater', takeMemory)).toContain('OOMKilled');
    });

    it('throttles a container to its CPU limit', async () => {
      const stat = await run(
        'spinner',
        `cd /sys/fs/cgroup; yes >/dev/null &
      until grep -q 'nr_throttled [4-9].' cpu.stat; do sleep 1; done; cat cpu.stat >/dev/termination-log`,
      );
      const field = (name: string): number => Number(new RegExp(`${name} (\\d+)`).exec(stat)?.[1]);
      const periodMicros = 100_000;
      expect(field('usage_usec') / field('nr_periods') / periodMicros).toBeCloseTo(0.2, 1);
    });

    it('builds an image in the cluster', async () => {
      await inSession(`mkdir app; printf 'FROM busybox\\nRUN echo built >/proof\\n' >app/Dockerfile`);
      const build = 'gantry build app -t proof:1';
      const registry = 'job/image-registry -n kube-system';
      await inSession(build).catch((error: Error) => {
        // The first build starts the registry and waits 45 s for it, which is not always enough in the slow guest.
        if (!error.message.includes('image registry is unavailable (its task is not running)')) throw error;
        return inSession(`gantry wait ${registry} --for=condition=Available --timeout 5m || { gantry why ${registry}; exit 1; }
        ${build}`);
      });
      expect(
        await inSession('gantry run --no-upload --cpu 0.1 --image proof:1 -- cat /proof </dev/null'),
      ).toContain('built');
    }, 900_000);

    it('keeps its tasks and limits when another session starts its supervisor and agent again', async () => {
      await start('idle', 'sleep 7777');
      const sleeper = (): Promise<string> => guest.run('pgrep -xf "sleep 7777"');
      const pid = await eventually('the task runs', sleeper);
      await guest.run('kill -9 $(pgrep -f "supervisor-main.js|nodeagent/main.js")');
      await inSession(`${up} 2`);
      expect(await run('second-eater', takeMemory)).toContain('OOMKilled');
      expect(await sleeper()).toBe(pid);
    });

    it('leaves no cgroup behind', async () => {
      await inSession('gantry down');
      await eventually('systemd has removed the scope', async () => (await guest.run(leftCgroups)) === '');
    });

    it('names the command that delegates a missing controller', async () => {
      await guest.run(`cd /etc/systemd/system; mkdir user@.service.d
      printf '[Service]\\nDelegate=\\nDelegate=memory pids\\n' >user@.service.d/10-old.conf
      systemctl daemon-reload; systemctl stop user-1000.slice; systemctl start user@1000`);
      const [, command] =
        /control cpu; run this command, and reboot: (.+)/.exec(await inSession(`${up} 1`)) ?? [];
      expect(command).toBeDefined();
      expect(await inSession('gantry describe node n1')).toContain('without resource limits');
      expect(await run('unlimited', takeMemory)).toBe('Completed');
      await inSession('gantry down --keep-data');
      await guest.run(
        `${command?.replaceAll('sudo ', '')}; systemctl daemon-reload; systemctl restart user@1000`,
      );
      expect(await guest.run('cat /sys/fs/cgroup/user.slice/*/user@1000.service/cgroup.controllers')).toMatch(
        /\bcpu\b/,
      );
    });

    it('uses its current cgroup if the user owns that and has no systemd', async () => {
      await guest.run('systemctl mask --now user@1000');
      const service = '-p User=user -p Delegate=yes -p Type=oneshot --remain-after-exit';
      await guest.run(`systemd-run ${service} ${up} 1`);
      expect(await run('eater-of-service', takeMemory)).toContain('OOMKilled');
      await inSession('gantry down');
      expect(await guest.run(leftCgroups)).toBe('');
    });
  },
);
