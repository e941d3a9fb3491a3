/** The kinds of loss, as a user names them. */
export const LOSS_KINDS = [
  'data',
  'writes',
  'restorable-times',
  'backups',
  'undo',
  'way-back',
  'protection',
] as const;
export type LossKind = (typeof LOSS_KINDS)[number];

export const isLossKind = (word: string): word is LossKind => LOSS_KINDS.some((kind) => kind === word);

export interface Loss {
  readonly kind: LossKind;
  /** A noun phrase that follows "loses". */
  readonly description: string;
  /** The request is for this loss, or one of its fields says so. */
  readonly intended: boolean;
  /** Set by `judgeLosses`. */
  readonly refused?: boolean;
  /** How to avoid the loss, as an imperative clause. */
  readonly remedy?: string;
  /** The field of the document that causes the loss. */
  readonly path?: string;
  /** The names of the Backups that are lost. */
  readonly backups?: readonly string[];
  /** The restorable times that are lost. */
  readonly times?: readonly { readonly from: string; readonly to: string }[];
}
