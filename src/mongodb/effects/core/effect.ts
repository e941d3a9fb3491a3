import type { Performed } from '../../../engine/provider.ts';
import type { StepResult } from '../../plan/core/decisions.ts';

/** The outcome of a MongoDB step and the writes committed with it. */
export type Effect = Performed<StepResult>;
