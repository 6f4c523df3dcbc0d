/** A callback that receives a short progress message, such as `412Mi of 1160Mi`, on every change. */
export type ProgressReporter = (progress: string) => void;

export const silentReport: ProgressReporter = () => {};
