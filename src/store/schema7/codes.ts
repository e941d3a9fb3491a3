import { translateReleased } from '../../model/released/texts.ts';
import type { Rewrite } from './stored.ts';

/** Adds the codes of the causes that 0.4.0 and earlier stored only as text. */
export const addCodes: Rewrite = (stored) => ({
  ...stored,
  status: translateReleased(stored.kind, stored.status),
});
