/** The agent's normal entry point, with crash points enabled. */
import './crash-here.ts';
import '../../../nodeagent/main.ts';
