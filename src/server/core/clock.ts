export { systemClock } from '../../engine/systemClock.ts';
