/**
 * Reads the ingress-nginx annotations of one object, and records which of them were read and which are
 * invalid. An annotation that nothing reads is reported as unsupported (see ../ingress-settings.ts).
 */
import type { ValueFormat } from './value-formats.ts';

export const nginxPrefix = 'nginx.ingress.kubernetes.io/';

export interface InvalidAnnotation {
  key: string;
  /** What is wrong with the annotation, as a phrase that follows its key in a message. */
  fault: string;
  /** Whether serving the Ingress without this annotation could expose what its author meant to protect. */
  restrictsAccess: boolean;
}

const accessName = /^(?:auth-|(?:white|allow|deny)list-source-range$)/;

export class AnnotationReader {
  readonly readKeys = new Set<string>();
  readonly invalid: InvalidAnnotation[] = [];
  readonly #annotations: Readonly<Record<string, string>>;

  constructor(annotations: Readonly<Record<string, string>>) {
    this.#annotations = annotations;
  }

  /** Returns whether the annotation has a value. Charts often leave an annotation empty to turn it off. */
  has(name: string): boolean {
    return this.#textOf(name) !== '';
  }

  /** Returns the value of the annotation, or undefined if it is missing, empty or invalid. */
  read<T>(name: string, format: ValueFormat<T>): T | undefined {
    this.readKeys.add(nginxPrefix + name);
    if (!this.has(name)) return undefined;
    const text = this.#textOf(name);
    const value = format.parse(text);
    if (value === undefined)
      this.reject(name, `has the invalid value ${quoted(text)}: expected ${format.expected}`);
    return value;
  }

  /** Marks an annotation as supported if its value asks for behavior that the proxy always has. */
  accept(name: string, value: RegExp): void {
    if (value.test(this.#textOf(name))) this.readKeys.add(nginxPrefix + name);
  }

  /** Reports an annotation as unsupported, but as safe to ignore, so that the Ingress is still served. */
  skip(name: string): void {
    const key = nginxPrefix + name;
    this.readKeys.add(key);
    if (this.has(name)) this.invalid.push({ key, fault: 'is not supported', restrictsAccess: false });
  }

  /** Rejects the annotations whose names match, because they depend on an annotation that is not set. */
  rejectWithout(required: string, dependents: RegExp): void {
    for (const key of this.readKeys) {
      const name = key.slice(nginxPrefix.length);
      if (dependents.test(name) && this.has(name)) this.reject(name, `has no effect without ${required}`);
    }
  }

  reject(name: string, fault: string): void {
    const key = nginxPrefix + name;
    if (this.invalid.some((each) => each.key === key)) return;
    const isOff = (annotation: string): boolean => /^(?:false|off|none|)$/i.test(this.#textOf(annotation));
    // A template may render a missing Secret name as "None". That must not turn authentication off.
    const restrictsAccess =
      accessName.test(name) && !(isOff(name) && (name !== 'auth-secret' || isOff('auth-type')));
    this.invalid.push({ key, fault, restrictsAccess });
  }

  #textOf(name: string): string {
    return this.#annotations[nginxPrefix + name]?.trim() ?? '';
  }
}

/** Quotes a value for a message. The result is short and ASCII, because it is also sent in a Warning header. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}...` : text).replace(/[^ -~]/g, '?');
}
