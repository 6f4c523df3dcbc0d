/** Runs short tasks as Nomad's batch jobs, and follows their allocations in its event stream. */
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { hasNomad, withNomad } from '../nomad.ts';
import { type OnEnd, type TaskSystem, taskCommand } from './task-system.ts';

interface EventBatch {
  Events?: { Payload: { Allocation: { JobID: string; ClientStatus: string; TaskStates: unknown } } }[];
}

const isolations = {
  exec: "a chroot with cgroups and PID and IPC namespaces, on the host's network",
  raw_exec: "a process in a cgroup, with the host's files and network",
};

export const nomadTasks: TaskSystem[] = Object.entries(isolations).map(([driver, isolation]) => ({
  name: `nomad-${driver}`,
  isolation,
  missing: hasNomad ? [] : ['nomad'],
  use: (onEnd, work) =>
    withNomad(async ({ request }) => {
      const input = Readable.from((await request('/event/stream?topic=Allocation')).body!);
      const lines = createInterface({ input }).on('line', (line) => reportEnds(JSON.parse(line), onEnd));
      return Promise.race([
        work(async (name) => (await request('/jobs', { Job: jobOf(name, driver) })).text()),
        new Promise<never>((_, reject) => lines.on('error', reject)),
      ]);
    }),
}));

function reportEnds({ Events = [] }: EventBatch, onEnd: OnEnd): void {
  for (const { Payload } of Events) {
    const { JobID, ClientStatus, TaskStates } = Payload.Allocation;
    if (ClientStatus === 'complete') onEnd(JobID, undefined);
    if (ClientStatus === 'failed' || ClientStatus === 'lost') onEnd(JobID, JSON.stringify(TaskStates));
  }
}

function jobOf(name: string, driver: string): object {
  const [command, ...args] = taskCommand;
  const task = {
    Name: 'main',
    Driver: driver,
    Config: { command, args },
    // The memory is also a limit, which must hold Nomad's own program while it starts the task.
    Resources: { CPU: 10, MemoryMB: 64 },
    LogConfig: { MaxFiles: 1, MaxFileSizeMB: 1 },
  };
  const group = {
    Name: 'main',
    Tasks: [task],
    EphemeralDisk: { SizeMB: 10 },
    RestartPolicy: { Attempts: 0, Mode: 'fail' },
    ReschedulePolicy: { Attempts: 0, Unlimited: false },
  };
  return { ID: name, Type: 'batch', TaskGroups: [group] };
}
