/** The parts of generic responses that the console reads. */
export interface ObjectName {
  readonly namespace: string;
  readonly name: string;
}

export interface List<T> {
  readonly items: readonly T[];
  readonly metadata?: { readonly continue?: string };
}

export interface JournalEntry {
  readonly id: string;
  readonly step: string;
  readonly target: string;
  readonly reason: string;
  readonly at: number;
  readonly outcome: { readonly kind: string; readonly at: number; readonly message: string } | null;
}
