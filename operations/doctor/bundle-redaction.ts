/**
 * Removes credentials from the contents of a support bundle. Three means overlap, because each has gaps: fields that
 * hold users' data are dropped, known secret values are replaced wherever they occur, and so is text that has the
 * form of a credential. Pure functions.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { isJsonObject } from '../../lib/json.ts';
import { withoutProgramText } from '../why/redaction.ts';

const mark = '[redacted]';
/** Shorter values would match unrelated words and numbers throughout the bundle. */
const minValueLength = 6;

const secretName =
  '(?:passw(?:or)?d|passphrase|secret|token|credentials?|authorization|(?:api|access|private|secret)[_-]?key)';

/** Each pattern's first group is the text to keep. Repetitions are bounded or anchored, so that time is linear. */
const credentialPatterns: readonly RegExp[] = [
  /()-----BEGIN [A-Z ]{0,30}PRIVATE KEY-----(?:[\w+/=\s]|\\+[nr])*(?:-----END [A-Z ]{1,40}-----)?/g,
  /(:\/\/)[^\s/"]{1,1000}(?=@)/g,
  /(:\/\/)[^\s/":]{0,200}:(?!\d+[/?])[^\s"@]{1,1000}(?=@)/g,
  /(https?:\/\/[^\s"?]{1,1000}\?)[^\s"\\]+/g,
  /(\b(?:Bearer|Basic) )[\w.~+/=-]{8,}/g,
  /()(?<![\w-])eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*/g,
  // A bootstrap token or a join token.
  /()(?<![\w-])[a-z0-9]{6}\.[a-z0-9]{16}\b(?:\.[\w-]{43})?/g,
  new RegExp(`(${secretName}\\\\?"\\s?:\\s?\\\\?")(?:[^"\\\\]|\\\\[^"])+`, 'gi'),
  new RegExp(`(${secretName}=)(?:"[^"\\n]*"|'[^'\\n]*'|\\\\"[^"\\n]*"|[^\\s"\\\\]+)`, 'gi'),
  /(passw(?:or)?d: )[^\s"\\]+/gi,
];

/** Keys in base64. Digests and paths do not match, because they lack capital letters or digits. */
const longBase64 = /[A-Za-z0-9+/]{60,}={0,2}/g;
const isKeyLike = (text: string): boolean => /[A-Z]/.test(text) && /\d/.test(text);

/** Cuts a message of an agent where the output of a probe or a lifecycle hook begins. */
const withoutOutput = (message: string): string =>
  withoutProgramText(message).replace(/(hook failed: (?:HTTP|exit code) \d+):.*/s, '$1');

/** Fields that hold what users or their programs wrote, in any object. */
const droppedFields = new Set(['managedFields', 'outputs']);

export class Redactor {
  /** The known values by their first characters, longest first, so that one pass over a text finds them all. */
  readonly #values: Map<string, string[]>;

  constructor(values: Iterable<string>) {
    const usable = [...new Set(values)].filter((value) => value.length >= minValueLength);
    usable.sort((left, right) => right.length - left.length);
    this.#values = Map.groupBy(usable, (value) => value.slice(0, minValueLength));
  }

  text(text: string): string {
    return credentialPatterns
      .reduce((rest, pattern) => rest.replace(pattern, `$1${mark}`), this.#withoutValues(text))
      .replace(longBase64, (match) => (isKeyLike(match) ? mark : match))
      .split('\n')
      .map(withoutOutput)
      .join('\n');
  }

  /** Returns a redacted copy of a JSON value. Of annotations, only the names remain. */
  json(value: unknown): unknown {
    if (typeof value === 'string') return this.text(withoutOutput(value));
    if (Array.isArray(value)) return value.map((item) => this.json(item));
    if (!isJsonObject(value)) return value;
    const fields = Object.entries(value).flatMap(([name, field]): [string, unknown][] => {
      if (droppedFields.has(name)) return [];
      if (name === 'annotations') return [[name, Object.keys(field ?? {})]];
      // A termination message is the output of the container's program.
      if (name === 'terminated' && isJsonObject(field))
        return [[name, this.json({ ...field, message: undefined })]];
      return [[name, this.json(field)]];
    });
    return Object.fromEntries(fields);
  }

  #withoutValues(text: string): string {
    if (this.#values.size === 0) return text;
    let result = '';
    let copiedTo = 0;
    for (let at = 0; at + minValueLength <= text.length; at++) {
      const candidates = this.#values.get(text.slice(at, at + minValueLength));
      const value = candidates?.find((candidate) => text.startsWith(candidate, at));
      if (value === undefined) continue;
      // Values can overlap. They then share one mark, which covers both.
      if (at >= copiedTo) result += text.slice(copiedTo, at) + mark;
      copiedTo = Math.max(copiedTo, at + value.length);
    }
    return result + text.slice(copiedTo);
  }
}

/** Keeps the status of a task, and only those parts of its spec that cannot hold a credential. */
export function taskSummary({ metadata, spec, status }: Task): object {
  const { nodeName, job, hostNetwork, priorityClassName, restartPolicy } = spec;
  const containers = spec.containers.map(({ name, image, resources }) => ({ name, image, resources }));
  return {
    metadata,
    spec: {
      nodeName,
      job,
      hostNetwork,
      priorityClassName,
      restartPolicy,
      containers,
      resources: spec.resources,
    },
    status,
  };
}

/**
 * Returns the values of a task's environment variables that may be secret. Paths and short settings such as
 * `production` are omitted, because replacing them everywhere would make the logs unreadable.
 */
export function environmentValues({ spec }: Task): string[] {
  return [...(spec.initContainers ?? []), ...spec.containers]
    .flatMap(({ env = [] }) => env)
    .flatMap(({ name, value = '' }) =>
      /pass|pw|secret|token|key|auth|credential/i.test(name) || (value.length >= 12 && !value.startsWith('/'))
        ? [value, JSON.stringify(value).slice(1, -1)]
        : [],
    );
}
