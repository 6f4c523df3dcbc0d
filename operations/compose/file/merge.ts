/**
 * Merges Compose files, and a service with the one that it extends. Mappings are merged and lists are appended.
 * The readers of ports and mounts later drop the entries that a later one replaces.
 */
import type { Content, Value } from './value.ts';

const replacedLists = new Set(['command', 'entrypoint', 'test']);

/**
 * Merges `override` into `base`. Both must have been normalized by `withUniformSyntax`. `key` is their key, or that
 * of the `x-` extension that contains them, whose lists get no duplicates.
 */
export function merge(base: Value | undefined, override: Value, key = ''): Value {
  const { content, origin } = override;
  const old = origin.tag === '!override' ? undefined : base;
  const isExtension = key.startsWith('x-');
  if (content instanceof Map) {
    const merged = new Map(old?.content instanceof Map ? old.content : []);
    for (const [name, value] of content)
      if (value.origin.tag === '!reset') merged.delete(name);
      else merged.set(name, merge(merged.get(name), value, isExtension ? key : name));
    return (old ?? override).with(merged);
  }
  if (!old || old.isText || (replacedLists.has(key) && Array.isArray(old.content))) return override;
  if (Array.isArray(content) && Array.isArray(old.content)) {
    const known = isExtension ? old.content.map((item) => JSON.stringify(item)) : [];
    return old.with([...old.content, ...content.filter((item) => !known.includes(JSON.stringify(item)))]);
  }
  return content === null ? old : override;
}

type Rewrite = (value: Value) => Content;

function listAsMapping(entryOf: (item: Value) => [string, Value]): Rewrite {
  return ({ content }) => (Array.isArray(content) ? new Map(content.map(entryOf)) : content);
}

const assignments = listAsMapping((item) => {
  const [name = '', value = null] = item.text().split(/=(.*)/s);
  return [name, item.with(value)];
});
const names = listAsMapping((item) => [item.text(), item.with(null)]);
const list: Rewrite = (value) => value.oneOrMore();

const buildSyntax = new Map([
  ['args', assignments],
  ['labels', assignments],
]);

const serviceSyntax = new Map<string, Rewrite>([
  ['annotations', assignments],
  ['build', (value) => (value.isText ? new Map([['context', value]]) : rewritten(value, buildSyntax))],
  ['depends_on', names],
  ['dns', list],
  ['dns_search', list],
  ['env_file', list],
  ['environment', assignments],
  ['extra_hosts', hostList],
  ['labels', assignments],
  ['networks', names],
  ['sysctls', assignments],
  ['tmpfs', list],
]);

function hostList(hosts: Value): Content {
  if (!(hosts.content instanceof Map)) return hosts.content;
  return hosts
    .entries()
    .flatMap(([host, addresses]) => addresses.oneOrMore().map((one) => one.with(`${host}=${one.text()}`)));
}

/** Rewrites the keys of a service that have two forms, such as a list or a mapping, to one of them. */
export function withUniformSyntax(service: Value): Value {
  return service.with(rewritten(service, serviceSyntax));
}

function rewritten(mapping: Value, syntax: ReadonlyMap<string, Rewrite>): Content {
  if (mapping.origin.tag === '!reset' || mapping.content === null) return null;
  return new Map(
    mapping.entries().map(([key, value]) => [key, value.with(syntax.get(key)?.(value) ?? value.content)]),
  );
}
