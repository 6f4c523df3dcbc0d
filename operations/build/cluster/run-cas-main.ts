/** The program that a builder runs before runc creates the container of a RUN instruction. See run-cas.ts. */
import { caDirectory } from '../../../nodeagent/builds/builder-inputs.ts';
import { addPrivateCas } from './run-cas.ts';

await addPrivateCas(process.argv[2]!, caDirectory);
