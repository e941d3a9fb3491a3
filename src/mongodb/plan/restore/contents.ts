/** What the restored data holds that can surprise. */
import type { State } from '../types.ts';
import type { AcceptedRestore } from './types.ts';

export function contentNotes(state: State, { pauseExpiry }: AcceptedRestore): readonly string[] {
  return pauseExpiry || state.restore?.expiry?.paused ? ['expiry is paused until you resume it'] : [];
}
