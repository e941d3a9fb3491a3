/** An expected outcome as a value: parsers and deciders return it instead of throwing. */
export type Result<T, E> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: E };

/** The good outcome. */
export const ok = <T>(value: T): { readonly ok: true; readonly value: T } => ({ ok: true, value });
/** The expected bad outcome. */
export const err = <E>(error: E): { readonly ok: false; readonly error: E } => ({ ok: false, error });

export const valueOr = <T, Fallback>(result: Result<T, unknown>, fallback: Fallback): T | Fallback =>
  result.ok ? result.value : fallback;

/** How an effect ended. `unknown` means sent but not answered: observe before retrying. */
export type Outcome<Value> =
  | { readonly kind: 'done'; readonly result: Value }
  | {
      readonly kind: 'failed';
      readonly code: string;
      readonly message: string;
      readonly retry: 'later' | 'never';
    }
  | { readonly kind: 'unknown'; readonly message: string };
