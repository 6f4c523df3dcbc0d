/** Shortens users' text, so that a few huge objects cannot fill a page that shows those of all tenants. */

export const maxTextLength = 1000;

export function shortText(text: string): string {
  return text.length > maxTextLength ? `${text.slice(0, maxTextLength)}…` : text;
}

/** Returns a copy of a JSON value, in which every string is shortened. */
export function withShortTexts<T extends object>(value: T): T {
  return JSON.parse(
    JSON.stringify(value, (_key, each: unknown) => (typeof each === 'string' ? shortText(each) : each)),
  );
}
