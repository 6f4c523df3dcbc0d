/** Rewrites steps into forms in which buildah gives BuildKit's result. buildah-differences.ts says why. Pure functions. */
import { posix } from 'node:path';
import { sha256Hex } from '../../lib/sha256.ts';
import { shellQuoted } from '../../lib/shell-quote.ts';
import { errorAtLine, type Heredoc } from './dockerfile.ts';
import {
  isStage,
  type LocalImage,
  type Mount,
  newStep,
  type Stage,
  type Step,
  triggersOf,
  withoutWildcards,
} from './stage.ts';
import { withinRoot } from './stage-state.ts';
import { newlineArgument } from './stage-text.ts';

/** The name of an additional build context that has no files. */
export const emptyContext = 'gantry-empty';

const defaultShell = ['/bin/sh', '-c'];

/** Returns the stages that `stage` is built on, in build order, followed by `stage` itself. */
export function chainOf(stage: Stage): Stage[] {
  return isStage(stage.base) ? [...chainOf(stage.base), stage] : [stage];
}

export function baseImageOf(stage: Stage): LocalImage | undefined {
  return chainOf(stage)[0]!.base as LocalImage | undefined;
}

export function wordsOf(stage: Stage, keyword: string): string[] {
  return chainOf(stage).flatMap(({ steps }) =>
    steps.filter((step) => step.keyword === keyword).flatMap(({ words }) => words),
  );
}

export function inExecForm(step: Step): Step {
  if (!step.isShellForm) return step;
  return { ...step, words: [...(step.shell ?? defaultShell), ...step.words], isShellForm: false };
}

/**
 * Copies the source of a bind mount into a stage of its own, and mounts that stage. A cache mount with `from` is
 * treated as a writable bind mount.
 */
export function withCopiedSource(mount: Mount, { line }: Step, { platform }: Stage): Mount {
  const { from, options } = mount;
  if (mount.type !== 'bind' && !from) return mount;
  const {
    source: written = '.',
    id: _id,
    sharing: _sharing,
    mode: _mode,
    uid: _uid,
    gid: _gid,
    ...others
  } = options;
  const [source, ro] = [withinRoot(written), options['ro'] ?? String(mount.type === 'bind')];
  if (from && source === '.' && ro === 'true') return { type: 'bind', from, options: { ...others, ro } };
  // buildah mounts an image once for a whole build, so each writable mount needs a different image.
  const unique = ro === 'true' ? [] : [newStep('LABEL', [`mount=${line}${options['target']}`], { line })];
  if (from && source === '.' && triggersOf(from).length === 0)
    return { type: 'bind', from: { line, platform, base: from, steps: unique }, options: { ...others, ro } };
  const copy = { ...newStep('COPY', [withoutWildcards(source), '/source'], { line }), from };
  const stage = { line, platform, base: undefined, steps: [copy, ...unique] };
  return { type: 'bind', from: stage, options: { ...others, source: '/source', ro } };
}

export function withHashedId(mount: Mount): Mount {
  if (mount.type !== 'cache') return mount;
  const { source = '/', sharing, ...options } = mount.options;
  const { id, target, uid = '0', gid = '0', mode = '' } = options;
  const key = JSON.stringify([id || target, withinRoot(source), uid, gid, mode]);
  const lock: Mount['options'] =
    sharing === undefined ? {} : { sharing: sharing === 'private' ? 'locked' : sharing };
  // In a user namespace, a read-only mount must repeat these flags of the cache's file system.
  const flags: Mount['options'] = options['ro'] === 'true' ? { nosuid: 'true', nodev: 'true' } : {};
  return { ...mount, options: { ...options, ...flags, ...lock, id: sha256Hex(key) } };
}

export function withKnownOptions(mount: Mount): Mount {
  const { size, ...options } = mount.options;
  if (mount.type === 'tmpfs' && size) return { ...mount, options: { ...options, 'tmpfs-size': size } };
  if (mount.type !== 'secret') return mount;
  const { source, id, ...others } = options;
  return { ...mount, options: { ...others, id: source || id || posix.basename(options['target'] ?? '') } };
}

/** Mounts the secrets that have `env=` as files, from which a shell sets the variables before it runs the command. */
export function withoutSecretVariables(step: Step): Step[] {
  const assignments: string[] = [];
  const mounts = step.mounts?.map((mount, index) => {
    const { env: name, ...options } = mount.options;
    if (name === undefined) return mount;
    if (!/^[A-Za-z_]\w*$/.test(name))
      throw errorAtLine(step.line, `invalid variable name ${JSON.stringify(name)} in a secret mount`);
    const file = options['target'] ? {} : { target: `/dev/gantry-secret-${index}`, mode: '0444' };
    const path = shellQuoted(options['target'] ?? file.target!);
    // Only built-in commands read the file, because the image may have no others. The dot keeps final line breaks.
    const text = `$(while IFS= read -r line; do printf '%s\\n' "$line"; done && printf %s. "$line")`;
    assignments.push(
      `if [ -e ${path} ]; then { ${name}=${text}; } <${path} || exit; export ${name}="\${${name}%.}"; fi`,
    );
    return { ...mount, options: { ...options, ...file } as Mount['options'] };
  });
  if (assignments.length === 0) return [step];
  const { words, ...plain } = inExecForm(step);
  return [
    { ...plain, mounts, words: [...defaultShell, [...assignments, 'exec "$@"'].join('; '), 'sh', ...words] },
  ];
}

export function withoutHeredocs(step: Step, stage: Stage): Step[] {
  const { keyword, words, heredocs = [] } = step;
  const [first] = heredocs;
  if (!first || keyword === 'ONBUILD') return [step];
  const plain = { ...step, heredocs: [] };
  if (keyword !== 'RUN') {
    const from = stageWithFiles(heredocs, step, stage);
    const flags = step.flags.filter(([name]) => name === 'chown' || name === 'chmod');
    const copies = heredocs.map(({ name }) => ({
      ...plain,
      keyword: 'COPY',
      flags,
      from,
      words: [name, words.at(-1)!],
    }));
    const steps = words.length > 1 ? [plain, ...copies] : copies;
    return steps.map((each, index) => (index === 0 ? each : { ...each, written: undefined }));
  }
  const isScript = /^\d*<<-?\s*\S+$/.test(words[0]!);
  if (!isScript) {
    const command = [words[0], ...heredocs.map(({ text, name }) => text + name)].join('\n');
    return [inExecForm({ ...plain, words: [command] })];
  }
  if (!textOf(first).startsWith('#!')) return [inExecForm({ ...plain, words: [textOf(first)] })];
  const script = {
    type: 'bind',
    from: stageWithFiles([first], step, stage),
    options: { target: '/dev/pipes' },
  };
  return [
    inExecForm({ ...plain, words: [`/dev/pipes/${first.name}`], mounts: [...(step.mounts ?? []), script] }),
  ];
}

function textOf({ text, stripsTabs }: Heredoc): string {
  return stripsTabs ? text.replace(/^\t+/gm, '') : text;
}

function stageWithFiles(heredocs: readonly Heredoc[], { line, keyword }: Step, { platform }: Stage): Stage {
  for (const { name } of heredocs)
    if (/[/*?[\\]|^\.*$/.test(name))
      throw errorAtLine(line, `the here-document ${name} needs a plain file name`);
  const files = Object.fromEntries(heredocs.map((heredoc) => [heredoc.name, textOf(heredoc)]));
  const copy: Step = {
    ...newStep('COPY', ['.', '/'], { line }),
    flags: [['chmod', keyword === 'RUN' ? '755' : '644']],
  };
  return { line, platform, base: undefined, context: { type: 'texts', files }, steps: [copy] };
}

/** Declares each argument, with its value, before the first RUN that sees it. */
export function withArguments(steps: readonly Step[]): Step[] {
  const declared = new Map<string, string>();
  const result = steps.flatMap((step) => {
    if (step.keyword !== 'RUN' || !step.variables) return [step];
    const { args, env } = step.variables;
    const assign = (keyword: string, pairs: [string, string][]): Step[] =>
      pairs.length === 0
        ? []
        : [
            newStep(
              keyword,
              pairs.map((pair) => pair.join('=')),
              step,
            ),
          ];
    const fresh = [...args].filter(([name, value]) => !env.has(name) && declared.get(name) !== value);
    for (const pair of fresh) declared.set(...pair);
    const overrides = [...args].filter(([name]) => env.has(name));
    const restored = [...env].filter(([name]) => args.has(name));
    return [...assign('ARG', fresh), ...assign('ENV', overrides), step, ...assign('ENV', restored)];
  });
  const first = result.find(
    ({ keyword, words }) => ['ARG', 'ENV', 'LABEL'].includes(keyword) && words.join().includes('\n'),
  );
  return first ? [newStep('ARG', [`${newlineArgument}=\n`], first), ...result] : result;
}

/** Expands ranges, and gives each port a protocol. */
export function portsOf({ words, line }: Step): string[] {
  return words.flatMap((word) => {
    const [, first, last = first, protocol = 'tcp'] =
      /^(?:.*:)?(\d+)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/.exec(word.toLowerCase()) ?? [];
    const length = Number(last) - Number(first) + 1;
    if (!(length > 0 && Number(last) < 65_536))
      throw errorAtLine(line, `invalid port ${JSON.stringify(word)}`);
    return Array.from({ length }, (_, index) => `${Number(first) + index}/${protocol}`);
  });
}

export function exposedPorts(stage: Stage): string[] {
  const steps = chainOf(stage).flatMap((each) => each.steps);
  return [...new Set(steps.filter(({ keyword }) => keyword === 'EXPOSE').flatMap(portsOf))];
}

/** Splits the ports over EXPOSE steps, to fit buildah's line length. All protocols of a port stay in one step. */
export function exposeSteps(ports: readonly string[], stage: Stage): Step[] {
  const groups = Map.groupBy(ports, (port) => String(Math.floor(Number.parseInt(port, 10) / 1000)));
  return [...groups.values()].map((group) => newStep('EXPOSE', group, stage));
}

/** Returns the ports of the base image that the Dockerfile exposes with another protocol. */
export function clashingPorts(target: Stage): string[] {
  const [own, inherited] = [exposedPorts(target), baseImageOf(target)?.ports ?? []];
  const numbers = new Set(own.filter((port) => !inherited.includes(port)).map((port) => port.split('/')[0]));
  return inherited.filter((port) => numbers.has(port.split('/')[0]));
}
