/** Reads a service's `develop.watch`, and decides which files each rule applies to. */
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, join, posix, relative, resolve } from 'node:path';
import { isWithin, withSlashes } from '../../../lib/platform.ts';
import {
  type IgnoreRule,
  isIgnored,
  matchingRules,
  mayHaveExceptions,
  parseDockerignore,
} from '../../build/dockerignore.ts';
import { readCommand } from '../file/command.ts';
import { shownPath } from '../file/local-file.ts';
import type { Mount } from '../file/mounts.ts';
import type { Build, ComposeService } from '../file/service.ts';
import type { Value, Warn } from '../file/value.ts';
import { realPathOf } from '../objects/machine-paths.ts';

const actions = ['sync', 'sync+restart', 'sync+exec', 'restart', 'rebuild'] as const;

export interface WatchRule {
  at: Value;
  /** The real path of the watched file or directory. */
  path: string;
  /** The place of `path` in the container. Set if the rule copies files. */
  target: string | undefined;
  /** What follows a change, after any copying. */
  effect: 'restart' | 'rebuild' | { command: string[] } | undefined;
  initialSync: boolean;
  /** Whether a change to this file or directory counts. */
  matches(path: string): boolean;
  /** Whether this directory can contain something that matches. */
  leadsToMatches(directory: string): boolean;
}

/** Git's own files, and the temporary files of Vim, Emacs, Kate, gedit and JetBrains' editors. */
const alwaysIgnored =
  /(^|\/)(\.git(\/|$)|(\..*\.(sw[a-px]|kate-swp)|4913|.*~|\.?#.*#|\.#.*|\.goutputstream-.*|.*___jb_(tmp|old|bak)___)$)/;

/** Throws ApiError BadRequest, with the file and line, for the first error. */
export function readWatchRules(service: ComposeService, warn: Warn): WatchRule[] {
  const list = service.fields.develop?.fields(['watch']).watch?.list() ?? [];
  return list.map((at) => readRule(at, service, warn));
}

function readRule(at: Value, { build }: ComposeService, warn: Warn): WatchRule {
  const fields = at.fields([
    'path',
    'action',
    'target',
    'ignore',
    'include',
    'initial_sync',
    'x-initialSync',
    'exec',
  ]);
  if (!fields.path || !fields.action) throw at.error('path and action are required');
  const action = fields.action.oneOf(actions);
  const path = realPathOf(fields.path.path());
  const copies = action.startsWith('sync');
  if (action === 'rebuild' && !build) throw fields.action.error('rebuild needs a service with build');
  if (copies && !fields.target?.text().startsWith('/'))
    throw (fields.target ?? at).error(`${action} needs a target, which is an absolute path in the container`);
  if (action === 'sync+exec' && !fields.exec) throw at.error('sync+exec needs exec.command');
  if (action !== 'sync+exec' && fields.exec)
    warn(fields.exec, 'has an effect only with the action sync+exec');
  if (!existsSync(path)) warn(fields.path, `${shownPath(path)} does not exist yet`);
  const effects = {
    sync: undefined,
    'sync+restart': 'restart',
    restart: 'restart',
    rebuild: 'rebuild',
  } as const;
  return {
    at,
    path,
    target: copies ? targetOf(fields.target!.text(), path) : undefined,
    effect: action === 'sync+exec' ? { command: readExec(fields.exec!, warn) } : effects[action],
    initialSync: copies && ((fields.initial_sync ?? fields['x-initialSync'])?.flag() ?? false),
    ...filterOf(path, { ignore: patternsOf(fields.ignore), include: patternsOf(fields.include), build }),
  };
}

/** A file whose target ends with a slash goes into that directory. */
function targetOf(written: string, path: string): string {
  const isIntoDirectory = written.endsWith('/') && statSync(path, { throwIfNoEntry: false })?.isFile();
  return posix.resolve(written, isIntoDirectory ? basename(path) : '');
}

function readExec(at: Value, warn: Warn): string[] {
  const { command, user, privileged, working_dir, environment } = at.fields([
    'command',
    'user',
    'privileged',
    'working_dir',
    'environment',
  ]);
  const refused = user ?? (privileged?.flag() ? privileged : undefined);
  if (refused)
    throw refused.error('is not supported; the command runs with the user and privileges of the service');
  const words = command ? readCommand(command, warn) : [];
  if (words.length === 0) throw at.error('command is missing');
  const variables = Array.isArray(environment?.content)
    ? environment.texts()
    : (environment?.entries() ?? []).map(([name, value]) => `${name}=${value.text()}`);
  if (environment && !variables.every((variable) => /^[^-=][^=]*=/.test(variable)))
    throw environment.error('expected variables of the form NAME=VALUE');
  return [
    ...(working_dir ? ['sh', '-c', 'cd "$0" && exec "$@"', working_dir.text()] : []),
    ...(variables.length > 0 ? ['env', ...variables] : []),
    ...words,
  ];
}

function patternsOf(list: Value | undefined): IgnoreRule[] {
  return (list?.oneOrMore() ?? []).flatMap((item) => {
    try {
      return parseDockerignore(item.text(), '');
    } catch {
      throw item.error('is not a valid pattern');
    }
  });
}

/** Patterns, and the directory that they start from. */
interface Patterns {
  base: string;
  rules: readonly IgnoreRule[];
}

function filterOf(
  root: string,
  { ignore, include, build }: { ignore: IgnoreRule[]; include: IgnoreRule[]; build: Build | undefined },
): Pick<WatchRule, 'matches' | 'leadsToMatches'> {
  // A path that a rule names is watched even if the build ignores it, as is common for the Dockerfile.
  const ofBuild = (build ? dockerignoreOf(build) : []).filter((patterns) => !selects(patterns, root));
  const ignored = [{ base: root, rules: ignore }, ...ofBuild];
  const isCandidate = (path: string): boolean =>
    isWithin(root, path) && !alwaysIgnored.test(pathFrom(root, path));
  return {
    matches: (path) =>
      isCandidate(path) &&
      !ignored.some((patterns) => selects(patterns, path)) &&
      (include.length === 0 ||
        selects({ base: root, rules: include }, path) ||
        (path === root && isFile(root))),
    leadsToMatches: (path) =>
      isWithin(path, root) ||
      (isCandidate(path) &&
        ignored.every(
          (each) => !selects(each, path) || mayHaveExceptions(each.rules, pathFrom(each.base, path)),
        )),
  };
}

const isFile = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isFile() === true;

function dockerignoreOf({ context, dockerfile = 'Dockerfile' }: Build): Patterns[] {
  const file = [resolve(context, `${dockerfile}.dockerignore`), join(context, '.dockerignore')].find(isFile);
  if (file === undefined) return [];
  return [
    { base: realpathSync(context), rules: parseDockerignore(readFileSync(file, 'utf8'), shownPath(file)) },
  ];
}

const pathFrom = (base: string, path: string): string => withSlashes(relative(base, path));

/** Returns whether the patterns select the path or one of its parents. */
function selects({ base, rules }: Patterns, path: string): boolean {
  if (rules.length === 0 || path === base || !isWithin(base, path)) return false;
  const parts = pathFrom(base, path).split('/');
  let matching: IgnoreRule[] = [];
  for (const index of parts.keys())
    matching = matchingRules(rules, parts.slice(0, index + 1).join('/'), matching);
  return isIgnored(matching);
}

/** Returns where the rule copies a file to. Returns undefined if one of `liveMounts` shows the file there already. */
export function containerPathOf(
  rule: WatchRule,
  path: string,
  liveMounts: readonly Mount[],
): string | undefined {
  if (rule.target === undefined) return undefined;
  const target = posix.join(rule.target, pathFrom(rule.path, path));
  const [mount] = liveMounts
    .filter((each) => `${target}/`.startsWith(`${each.target}/`))
    .sort((left, right) => right.target.length - left.target.length);
  const isMounted =
    mount?.type === 'bind' && join(realPathOf(mount.source), posix.relative(mount.target, target)) === path;
  return isMounted ? undefined : target;
}
