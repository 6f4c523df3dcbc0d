/**
 * An ordinary Mesos scheduler, built on the unmodified mesos-framework package. Prints a line for each event
 * that it receives.
 *
 *   Usage: node mesos-scheduler.mjs PORT INSTANCES LOG-DIRECTORY [FRAMEWORK-ID]
 *   Commands on standard input: teardown, kill TASK AGENT
 */
import { createInterface } from 'node:readline';
import mesosFramework from 'mesos-framework';
import '../../kit/mesos-records.mjs';

const [port, instances, path, id] = process.argv.slice(2);
const mesos = mesosFramework.Mesos.getMesos();
const command = 'echo "on $HOST"; trap "exit 0" TERM; sleep 9999 & wait';
const scheduler = new mesosFramework.Scheduler({
  masterUrl: '127.0.0.1',
  port,
  frameworkName: 'judge',
  frameworkFailoverTimeout: 60,
  logging: { path, fileName: 'scheduler.log', level: 'error' },
  tasks: {
    loop: {
      instances: Number(instances),
      commandInfo: new mesos.CommandInfo(null, null, true, command, null, null),
      resources: { cpus: 0.1, mem: 32, ports: 1, disk: 0 },
    },
  },
});

const say = (...words) => process.stdout.write(`heard: ${words.join(' ')}\n`);
if (id) scheduler.frameworkId = id;
scheduler.on('subscribed', ({ frameworkId }) => say('subscribed', frameworkId));
scheduler.on('update', ({ status }) => say(status.state, status.task_id.value));
scheduler.on('error', ({ message }) => say('error', message));
scheduler.on('ready', () => scheduler.subscribe());

createInterface({ input: process.stdin }).on('line', (line) => {
  const [verb, task, agent] = line.split(' ');
  if (verb === 'kill') scheduler.kill(task, agent);
  else scheduler.teardown();
});
