/** Combines Compose files into one value: substitutes variables, follows `extends` and `include`, and merges. */
import { statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import { type Environment, parseEnvFile } from './env-file.ts';
import { readLocalFile, type SourceFile } from './local-file.ts';
import { merge, withUniformSyntax } from './merge.ts';
import { parseFile, withVariables } from './parse.ts';
import { suggestion, type Value } from './value.ts';

export interface Scope {
  directory: string;
  environment: Environment;
  onWarning: (text: string) => void;
  /** The chain of `include` files and `extends` services that is being resolved, for detecting cycles. */
  trail: readonly string[];
  /** How many `include` and `extends` references the whole project has followed, and how many bytes they read. */
  spent: { references: number; bytes: number };
}

/**
 * Limits on `include` and `extends`. Each reference reads its file again, because its variables may differ, so the
 * work can double with each level.
 */
const limits = { depth: 100, references: 5000, bytes: 16 * 1024 ** 2 };

/** Adds the variables of the env files, by default the directory's `.env`. Those already set take precedence. */
export function withEnvFiles(scope: Scope, files: readonly SourceFile[]): Scope {
  const usual = join(scope.directory, '.env');
  // Check that `.env` is a file, because a Python virtual environment is often a directory of that name.
  const useUsual = files.length === 0 && statSync(usual, { throwIfNoEntry: false })?.isFile();
  let { environment } = scope;
  for (const file of useUsual ? [readLocalFile(usual)] : files)
    environment = new Map([
      ...environment,
      ...parseEnvFile(file, environment, scope.onWarning),
      ...scope.environment,
    ]);
  return { ...scope, environment };
}

export function combineFiles(files: readonly SourceFile[], scope: Scope): Value {
  let combined: Value | undefined;
  for (const document of files.flatMap((file) => documentsOf(file, scope))) {
    for (const entry of document.get('include')?.list() ?? [])
      combined = merge(combined, included(entry, scope));
    combined = merge(
      combined,
      mapServices(document, (service) => extended(service, document, scope)),
    );
  }
  if (!combined) throw new ApiError('BadRequest', `${files[0]?.file}: the file is empty`);
  return combined;
}

function documentsOf(file: SourceFile, { directory, environment, onWarning }: Scope): Value[] {
  return parseFile(file, directory)
    .map((document) => withVariables(document, environment, (at, text) => onWarning(at.located(text))))
    .map((document) => mapServices(document, withUniformSyntax));
}

function mapServices(document: Value, change: (service: Value) => Value): Value {
  const services = document.get('services');
  if (!services) return document;
  const changed = new Map(services.entries().map(([name, service]) => [name, change(service)]));
  return document.with(new Map(document.entries()).set('services', services.with(changed)));
}

function read(path: Value, { spent }: Scope): SourceFile {
  const file = readLocalFile(path.path(), path);
  spent.bytes += file.bytes.length;
  if (spent.bytes > limits.bytes)
    throw path.error('include and extends read more than 16 MiB, counting a file each time that it is named');
  return file;
}

function entered(scope: Scope, step: string, at: Value): Scope {
  if (scope.trail.includes(step)) throw at.error('refers to itself, directly or indirectly');
  if (scope.trail.length >= limits.depth)
    throw at.error(`include and extends are nested more than ${limits.depth} levels deep`);
  if (++scope.spent.references > limits.references)
    throw at.error(
      `the project follows more than ${limits.references} references through include and extends; include each file only once`,
    );
  return { ...scope, trail: [...scope.trail, step] };
}

function included(entry: Value, scope: Scope): Value {
  const fields = entry.isText ? { path: entry } : entry.fields(['path', 'env_file', 'project_directory']);
  const paths = fields.path?.oneOrMore() ?? [];
  const first = paths[0]?.path();
  if (first === undefined) throw entry.error('path is missing');
  const directory = fields.project_directory?.path() ?? dirname(first);
  const envFiles = fields.env_file?.oneOrMore().map((path) => read(path, scope)) ?? [];
  return combineFiles(
    paths.map((path) => read(path, scope)),
    withEnvFiles({ ...entered(scope, first, entry), directory }, envFiles),
  );
}

function extended(service: Value, document: Value, scope: Scope): Value {
  const reference = service.get('extends');
  if (!reference) return service;
  const fields = reference.isText ? { service: reference } : reference.fields(['service', 'file']);
  const { file } = fields;
  const name = fields.service?.text();
  if (name === undefined) throw reference.error('service is missing');
  const [home] = file
    ? documentsOf(read(file, scope), { ...scope, directory: dirname(file.path()) })
    : [document];
  const services = new Map(home?.get('services')?.entries());
  const base = services.get(name);
  if (!home || !base)
    throw reference.error(`service "${name}" not found${suggestion(name, services.keys())}`);
  const inner = entered(scope, `${resolve(home.origin.place.file)}#${name}`, reference);
  return service.with(merge(extended(base, home, inner), service).content);
}
