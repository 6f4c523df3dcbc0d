/** Shortens users' text, so that a few huge objects cannot fill a page that shows those of all tenants. */

export const maxTextLength = 1000;

export function shortText(text: string, length = maxTextLength): string {
  return text.length > length ? `${text.slice(0, length)}…` : text;
}

/** Returns a copy of a JSON value, in which every string is shortened. */
export function withShortTexts<T extends object>(value: T, length = maxTextLength): T {
  return JSON.parse(
    JSON.stringify(value, (_key, each: unknown) =>
      typeof each === 'string' ? shortText(each, length) : each,
    ),
  );
}
