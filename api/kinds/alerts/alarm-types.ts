/** The types of alert that can be raised for an object. */
export const alarmTypes = ['Failed', 'Stuck', 'Late', 'AtRisk', 'Recovered'] as const;
export type AlarmType = (typeof alarmTypes)[number];
