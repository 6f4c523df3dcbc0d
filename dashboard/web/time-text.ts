/** Formats times in the browser's time zone, with a 24-hour clock. */
const forms = {
  minute: { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' },
  second: { hour: '2-digit', minute: '2-digit', second: '2-digit', hourCycle: 'h23' },
  day: { day: 'numeric', month: 'short' },
  both: { day: 'numeric', month: 'short', hour: '2-digit', minute: '2-digit', hourCycle: 'h23' },
} as const satisfies Record<string, Intl.DateTimeFormatOptions>;
const formats = new Map(
  Object.entries(forms).map(([name, form]) => [name, new Intl.DateTimeFormat('en-GB', form)]),
);

/** Formats a time given in milliseconds since the epoch. */
export function timeText(epochMs: number, form: keyof typeof forms = 'second'): string {
  return formats.get(form)!.format(epochMs);
}
