/**
 * Resolves at the first SIGINT or SIGTERM; a second one ends the process at once. Keeps the process alive meanwhile, since
 * a lost connection must not end it, until `release` is called or a signal came.
 */
export function untilSignal(): { readonly stopped: Promise<void>; readonly release: () => void } {
  let release = (): void => {};
  const stopped = new Promise<void>((resolve) => {
    const alive = setInterval(() => undefined, 2 ** 30);
    release = () => {
      clearInterval(alive);
      process.off('SIGINT', stop);
      process.off('SIGTERM', stop);
    };
    function stop(): void {
      release();
      resolve();
    }
    process.once('SIGINT', stop);
    process.once('SIGTERM', stop);
  });
  return { stopped, release };
}
