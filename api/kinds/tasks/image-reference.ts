/**
 * Parses and normalizes container image references by Docker's rules. Always compare references in their
 * normal form.
 *
 * The normal form is the shortest spelling that has an explicit tag or digest. For example,
 * `docker.io/library/busybox:latest`, `busybox:latest` and `busybox` all become `busybox:latest`. If a
 * reference has both a tag and a digest, the digest wins.
 */

/** The registry for image references that do not name one. */
export const defaultRegistry = 'docker.io';

/** A parsed image reference. */
export interface ImageName {
  /** The registry, as `host[:port]`. */
  registry: string;
  /** The repository path within the registry, such as `team/app`. */
  repository: string;
  /** The image tag. Unset if the reference has a digest. */
  tag?: string;
  digest?: string;
}

const label = '[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?';
const hostGrammar = new RegExp(`^(?:${label}(?:\\.${label})*|\\[[a-fA-F0-9:]+\\])(?::\\d{1,5})?$`);
const component = '[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*';
const tagGrammar = '[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}';
const digestGrammar = 'sha256:[a-f0-9]{64}|sha384:[a-f0-9]{96}|sha512:[a-f0-9]{128}';
const pathGrammar = new RegExp(
  `^(${component}(?:/${component})*)(?::(${tagGrammar}))?(?:@(${digestGrammar}))?$`,
);
const maxRepositoryLength = 255;

/**
 * Parses an image reference. Returns undefined if `text` is invalid; such text must never be passed to an
 * external tool.
 */
export function parseReference(text: string): ImageName | undefined {
  const first = text.slice(0, Math.max(0, text.indexOf('/')));
  const hasHost = isHost(first);
  if (hasHost && !isRegistryHost(first)) return undefined;
  const [, path, tag = 'latest', digest] =
    pathGrammar.exec(hasHost ? text.slice(first.length + 1) : text) ?? [];
  if (path === undefined || path.length > maxRepositoryLength) return undefined;
  const isDefault = !hasHost || first === defaultRegistry || first === `index.${defaultRegistry}`;
  return {
    registry: isDefault ? defaultRegistry : first,
    repository: isDefault && !path.includes('/') ? `library/${path}` : path,
    ...(digest === undefined ? { tag } : { digest }),
  };
}

/** Returns the normal form of an image reference, or undefined if it is invalid. */
export function normalReference(text: string): string | undefined {
  const name = parseReference(text);
  return name && formatReference(name);
}

export function formatReference(name: ImageName): string {
  return name.digest === undefined ? `${shortName(name)}:${name.tag}` : pinToDigest(name, name.digest);
}

/**
 * Returns a normalized image reference that combines the repository of `name` with `digest`, such as
 * `busybox@sha256:…`.
 */
export function pinToDigest(name: ImageName, digest: string): string {
  return `${shortName(name)}@${digest}`;
}

/** Returns whether `text` is a valid registry address of the form `host[:port]`. */
export function isRegistryHost(text: string): boolean {
  return hostGrammar.test(text);
}

/**
 * Returns whether the first component of a reference names a registry: it is `localhost`, or contains a dot,
 * a colon or an uppercase letter.
 */
function isHost(first: string): boolean {
  return /[.:A-Z]/.test(first) || first === 'localhost';
}

/** Returns the shortest spelling of the name, without a tag or digest. */
export function shortName({ registry, repository }: ImageName): string {
  if (registry !== defaultRegistry) return `${registry}/${repository}`;
  const short = repository.replace(/^library\/(?=[^/]+$)/, '');
  return isHost(short.slice(0, Math.max(0, short.indexOf('/')))) ? `${registry}/${repository}` : short;
}
