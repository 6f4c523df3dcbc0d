/** Runs the real `gantry` command for the administrator and the tenants. */
import { PassThrough } from 'node:stream';
import { commandTable } from '../../../cli/command-table.ts';
import { runProgram } from '../../../cli/program.ts';
import { adminUser } from '../../../cluster/testing/test-cluster.ts';
import { systemClock as clock } from '../../../lib/clock.ts';
import { processTerminal } from '../../../lib/terminal/terminal.ts';
import { Discovery } from '../../../operations/objects/discovery.ts';
import { kernel, Process } from '../kernel/kernel.ts';
import { trace } from '../kernel/trace.ts';
import type { World } from '../world/world.ts';
import { manifestText, settingsIn } from './manifests.ts';

export interface Command {
  user: string;
  /** As in the step: `gantry drain n1`, or `apply web image=2`. */
  text: string;
  startedMs: number;
  process: Process;
  output: string;
  /** Unset while the command runs, and if it was killed. */
  exitCode?: number;
}

export class Users {
  readonly commands: Command[] = [];
  /** Each listener is called when a command starts, and can return a function to call when the command ends. */
  readonly onCommand: ((command: Command) => (() => void) | undefined)[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Returns the commands that match, whatever their result. A command that failed may still have had an effect. */
  ran(pattern: RegExp): Command[] {
    return this.commands.filter(({ user, text }) => pattern.test(`${user}: ${text}`));
  }

  /** Resolves when the command ends. The user interrupts it after `patienceMs`. */
  run(user: string, text: string, patienceMs = 240_000): Promise<Command> {
    const process = new Process(this.#world.process.host, `${user}/command`);
    const command: Command = { user, text, startedMs: kernel.nowMs, process, output: '' };
    this.commands.push(command);
    const endings = this.onCommand.map((listener) => listener(command));
    process.after(patienceMs, () => process.kill());
    process.after(0, async () => {
      trace.add(() => `$ ${text}`);
      command.exitCode = await this.#execute(command);
      process.kill();
    });
    return new Promise((resolve) =>
      process.onExit.add(() => {
        trace.add(() => `"${text}" ends with ${command.exitCode}: ${command.output.trim()}`);
        const [name] = /^\w+ (volume |app |rollout )?\S+/.exec(text) ?? [];
        trace.count(`${name} ${command.exitCode === 0 ? 'succeeded' : 'failed'}`);
        for (const ending of endings) ending?.();
        resolve(command);
      }),
    );
  }

  #execute(command: Command): Promise<number> {
    const { user, text } = command;
    const [verb, ...words] = text.split(' ');
    const isAdmin = user === 'admin';
    const client = this.#world.network.client(
      isAdmin ? adminUser : { name: user, groups: ['system:authenticated'] },
    );
    const input = verb === 'apply' ? manifestText(words[0]!, settingsIn(words)) : '';
    const args =
      verb === 'apply' ? ['apply', '-f', '-', ...words.filter((word) => word.startsWith('--'))] : words;
    const print = (part: string) => void (command.output += part);
    const server = 'https://s1';
    const unsupported = () => Promise.reject(new Error('the simulation has no streams to nodes'));
    return runProgram(commandTable, args, {
      io: { isTerminal: false, colours: false, out: print, err: print },
      clock,
      env: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' },
      signal: new AbortController().signal,
      stdin: async () => Buffer.from(input),
      terminal: processTerminal({
        stdin: new PassThrough(),
        stdout: new PassThrough(),
        stderr: new PassThrough(),
      }),
      setExitTimeout: () => {},
      connect: async (_context, { namespace = isAdmin ? 'default' : user }) => ({
        client,
        namespace,
        discovery: new Discovery(client, clock),
        server,
        cluster: { server, ca: '' },
        config: { server, namespace },
        withWarningHandler: (onWarning) => client.withWarningHandler(onWarning),
        openStream: unsupported,
        requestNode: unsupported,
      }),
    });
  }
}
