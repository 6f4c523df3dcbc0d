/** Matches image names against the patterns of an ImagePolicy. Pure functions. */
import { defaultRegistry, type ImageName } from '../tasks/image-reference.ts';

const dockerHubHosts = ['index.docker.io', 'registry-1.docker.io', 'registry.hub.docker.com'];

/** Normalizes an image name, so that the host's case, default port and aliases do not affect comparisons. */
export function canonicalName(name: ImageName): ImageName {
  const registry = canonicalHost(name.registry);
  const isOfficial = registry === defaultRegistry && !name.repository.includes('/');
  return { ...name, registry, repository: isOfficial ? `library/${name.repository}` : name.repository };
}

function canonicalHost(text: string): string {
  const host = URL.canParse(`https://${text}`) ? new URL(`https://${text}`).host : text;
  return dockerHubHosts.includes(host) ? defaultRegistry : host;
}

/** Matches a canonical image name against a pattern, in time linear in the name, which any tenant can choose. */
export function matchesImage(pattern: string, { registry, repository }: ImageName): boolean {
  const text = `${registry}/${repository}`;
  // `matched[n]` is whether the pattern's tokens so far match the first n characters of the name.
  let matched = Array.from({ length: text.length + 1 }, (_, length) => length === 0);
  for (const token of pattern.match(/\*\*|./g) ?? []) {
    const isWildcard = token.startsWith('*');
    const next = [isWildcard && matched[0]!];
    for (const [at, character] of [...text].entries()) {
      const fits = token === '**' || (isWildcard ? character !== '/' : character === token);
      next.push(isWildcard ? matched[at + 1]! || (fits && next[at]!) : fits && matched[at]!);
    }
    matched = next;
  }
  return matched[text.length]!;
}

/** Whether the pattern consists of wildcards alone, like `**`, and so is meant to cover everything that runs. */
export const isCatchAll = (pattern: string): boolean => /^[*/]+$/.test(pattern) && pattern.includes('**');

/** Rejects patterns that no canonical name matches, because such a policy would silently protect nothing. */
export function patternError(pattern: string): string | undefined {
  if (pattern === '**') return undefined;
  const [, host = '', path = ''] = /^([a-z0-9.:*[\]-]+)((?:\/[a-z0-9._*-]+)+)$/.exec(pattern) ?? [];
  if (!/[.:*]|^localhost$/.test(host))
    return 'must be a registry and a repository in lower case, without a tag or digest, such as ghcr.io/acme/** or docker.io/library/nginx';
  if (canonicalHost(host) !== host) return `write the registry as ${canonicalHost(host)}`;
  const lacksLibrary = host === defaultRegistry && path.lastIndexOf('/') === 0 && !path.includes('**');
  return lacksLibrary ? `write it as ${host}/library${path}` : undefined;
}
