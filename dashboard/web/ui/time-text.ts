/** Formats times in the browser's time zone, with a 24-hour clock. */
const forms = {
  minute: { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' },
  full: {
    day: 'numeric',
    month: 'short',
    hour: '2-digit',
    minute: '2-digit',
    second: '2-digit',
    hourCycle: 'h23',
  },
  day: { day: 'numeric', month: 'short' },
  both: { day: 'numeric', month: 'short', hour: '2-digit', minute: '2-digit', hourCycle: 'h23' },
} as const satisfies Record<string, Intl.DateTimeFormatOptions>;
/** Creating a format is slow, so each is created on first use. */
const formats: Partial<Record<keyof typeof forms, Intl.DateTimeFormat>> = {};

/** Formats a time given in milliseconds since the epoch. */
export function timeText(epochMs: number, form: keyof typeof forms): string {
  return (formats[form] ??= new Intl.DateTimeFormat('en-GB', forms[form])).format(epochMs);
}
