/** What can be told of an object. */
export const alarmTypes = ['Failed', 'Stuck', 'Late', 'AtRisk', 'Recovered'] as const;
export type AlarmType = (typeof alarmTypes)[number];
