import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import type { Cgroups, GroupDetails, GroupUsage } from '../../../nodeagent/cgroup/cgroups.ts';
import { containerMetrics, type Machine } from '../../../nodeagent/stats/container-metrics.ts';
import { interfacesIn } from '../../../nodeagent/stats/network-usage.ts';
import { resourceMetrics } from '../../../nodeagent/stats/resource-metrics.ts';
import { summary } from '../../../nodeagent/stats/summary.ts';
import { UsageSampler } from '../../../nodeagent/stats/usage-sampler.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { container, groupUsage, record, task, testUid } from '../../kit/nodeagent-objects.ts';

function sampler() {
  const clock = new VirtualClock(1_000_000);
  const groups = new Map<string, Partial<GroupUsage>>();
  const running = { state: 'running' as const, cid: 'c1', pid: 1, startedAtMs: 1_000_000 };
  const records: TaskRecord[] = [record(task(), {}, { life: running })];
  const usage = new UsageSampler({
    cgroups: { usage: (path: string) => groupUsage(groups.get(path)) } as Cgroups,
    cgroupParent: '/n1',
    sharedMachine: true,
    records: () => records,
    directoriesOf: () => ({ volumes: new Map(), logs: new Map(), others: [] }),
    filesOf: (cid) => `/c/${cid}`,
    logger: silentLogger,
    clock,
  });
  async function measure(afterMs: number, cpuNanos: number): Promise<void> {
    const counters = { cpuNanos, workingSetBytes: 4096, memoryBytes: 5000, rssBytes: 3000, pids: 2 };
    for (const path of ['/n1', `/n1/${testUid}`, `/n1/${testUid}/c1`]) groups.set(path, counters);
    await clock.advance(afterMs);
    await usage.refresh();
  }
  return { usage, measure, records };
}

const disks = [{ device: '8:0', reads: 1, writes: 2, readBytes: 512, writtenBytes: 1024 }];
const machine: Machine = {
  cores: 4,
  memoryBytes: 8e9,
  fileSystem: { device: '/dev/sda1', capacityBytes: 100, availableBytes: 40, inodes: 10, inodesFree: 5 },
  detailsOf: (...group) => ({ periods: 7, cacheBytes: group.length, disks }) as GroupDetails,
  trafficOf: () => interfacesIn('eth0: 1000 9 1 2 0 0 0 0 234 5 3 4 0 0 0 0'),
  deviceOf: () => '/dev/sda',
};

describe('usage', () => {
  it('of a task is measured from its start', async () => {
    const { usage, measure } = sampler();
    await measure(10_000, 5e9);
    const [first] = usage.tasks();
    expect(first?.measured.cpuMilli).toBe(500);
    expect(first?.containers).toMatchObject([{ name: 'main', measured: { cpuMilli: 500 } }]);
  });

  it('is not measured again within two seconds', async () => {
    const { usage, measure } = sampler();
    await measure(10_000, 5e9);
    await measure(1000, 9e9);
    expect(usage.tasks()[0]?.measured.usage.cpuNanos).toBe(5e9);
  });

  it('of a task is dropped once its record is gone', async () => {
    const { usage, measure, records } = sampler();
    await measure(10_000, 5e9);
    records.splice(0);
    await measure(10_000, 5e9);
    expect(usage.tasks()).toEqual([]);
    expect(usage.statusOf(testUid)).toBeUndefined();
  });

  it('is summarized in the status once there are 30 seconds of samples', async () => {
    const { usage, measure } = sampler();
    await measure(10_000, 5e9);
    await measure(10_000, 6e9);
    expect(usage.statusOf(testUid)).toBeUndefined();
    await measure(20_000, 8e9);
    expect(usage.statusOf(testUid)).toMatchObject({
      windowSeconds: 30,
      p50: { cpu: '100m', memory: '4Ki' },
      peak: { cpu: '500m', memory: '4Ki' },
    });
  });

  it('is summarized per container if the task has several', async () => {
    const { usage, measure, records } = sampler();
    const [main] = records[0]!.containers;
    records[0]!.containers.push({ ...main!, name: 'side', life: { ...main!.life, cid: 'c2' } as never });
    for (let second = 0; second < 4; second++) await measure(10_000, (second + 1) * 1e9);
    expect(usage.statusOf(testUid)?.containers).toMatchObject([
      { name: 'main', p95: { cpu: '100m', memory: '4Ki' } },
    ]);
  });

  it("is served in the kubelet's summary and resource metrics formats", async () => {
    const { usage, measure } = sampler();
    await measure(10_000, 5e9);
    await measure(10_000, 6e9);
    const fileSystem = { capacityBytes: 100, availableBytes: 40, inodes: 10, inodesFree: 5 };
    const facts = { nodeName: 'n1', node: usage.node(), tasks: usage.tasks(), fileSystem, maxProcesses: 99 };
    const cpu = { usageNanoCores: 100_000_000, usageCoreNanoSeconds: 6e9 };
    const memory = { usageBytes: 5000, workingSetBytes: 4096, rssBytes: 3000 };
    expect(summary(facts)).toMatchObject({
      node: { nodeName: 'n1', cpu, memory, fs: { usedBytes: 60 }, rlimit: { maxpid: 99, curproc: 2 } },
      pods: [
        {
          podRef: { name: 'web-0-0', namespace: 'default', uid: testUid },
          cpu,
          memory,
          containers: [{ name: 'main', cpu, memory }],
          process_stats: { process_count: 2 },
        },
      ],
    });
    const text = resourceMetrics(usage.node(), usage.tasks());
    expect(text).toContain('\nnode_memory_working_set_bytes 4096 1020000\n');
    expect(text).toContain(
      '\ncontainer_cpu_usage_seconds_total{container="main",namespace="default",pod="web-0-0"} 6 1020000\n',
    );
    expect(text).toContain('\nresource_scrape_error 0\n');
  });

  it("is served with cAdvisor's metric names and labels", async () => {
    const { usage, measure } = sampler();
    await measure(10_000, 5e9);
    await measure(10_000, 6e9);
    const text = containerMetrics(machine, usage.node(), usage.tasks());
    const labels = `container="main",id="/tasks/${testUid}/main",image="",name="c1",namespace="default",pod="web-0-0"`;
    expect(text).toContain(`\ncontainer_cpu_usage_seconds_total{${labels}} 6\n`);
    expect(text).toContain(`\ncontainer_memory_working_set_bytes{${labels}} 4096\n`);
    expect(text).toContain('\ncontainer_memory_rss{id="/"} 3000\n');
    expect(text).toContain('\nmachine_cpu_cores 4\n');
    expect(text).toContain(`\ncontainer_spec_memory_limit_bytes{${labels}} 0\n`);
    expect(text).not.toMatch(/container_spec_cpu_quota|container_network.*pod=/);
  });

  it('has the limits, disks and network that Kubernetes dashboards query', async () => {
    const { usage, measure, records } = sampler();
    const resources = { requests: { cpu: '250m' }, limits: { cpu: '500m', memory: '1Mi' } };
    records[0]!.task = task({
      spec: { hostNetwork: false, containers: [container({ image: 'web', resources })] },
    });
    await measure(10_000, 5e9);
    const pod = 'namespace="default",pod="web-0-0"';
    const main = `container="main",id="/tasks/${testUid}/main",image="web",name="c1",${pod}`;
    const network = `container="",id="/tasks/${testUid}",image="web",name="${testUid}",${pod},interface="eth0"`;
    expect(containerMetrics(machine, usage.node(), usage.tasks()).split('\n')).toEqual(
      expect.arrayContaining([
        `container_spec_cpu_quota{${main}} 50000`,
        `container_spec_cpu_shares{${main}} 256`,
        `container_spec_memory_limit_bytes{${main}} 1048576`,
        `container_cpu_cfs_periods_total{${main}} 7`,
        `container_memory_cache{${main}} 2`,
        `container_fs_writes_bytes_total{${main},device="/dev/sda"} 1024`,
        'container_fs_usage_bytes{id="/",device="/dev/sda1"} 60',
        `container_network_receive_bytes_total{${network}} 1000`,
        `container_network_receive_errors_total{${network}} 1`,
        `container_network_transmit_packets_dropped_total{${network}} 4`,
      ]),
    );
  });
});
