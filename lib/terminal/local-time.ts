/** Moments as text for people: in the time of where they are. */

const two = (value: number): string => String(value).padStart(2, '0');

/** `2026-12-24` */
export function dayText(date: Date): string {
  return [date.getFullYear(), date.getMonth() + 1, date.getDate()].map(two).join('-');
}

/** `14:02:05` */
export function clockText(date: Date): string {
  return [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':');
}
