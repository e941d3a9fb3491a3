/** Returns `fallback` if the synchronous `read` throws. */
export function attempt<T, Fallback>(read: () => T, fallback: Fallback): T | Fallback {
  try {
    return read();
  } catch {
    return fallback;
  }
}

/** Returns undefined if the text is not JSON. */
export const parseJson = (text: string): unknown => attempt(() => JSON.parse(text), undefined);

/** Whether the work ends without an error. */
export const succeeds = (work: Promise<unknown>): Promise<boolean> =>
  work.then(() => true).catch(() => false);
