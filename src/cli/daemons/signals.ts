/**
 * `stopped` resolves at the first SIGINT or SIGTERM; a second one ends the process. Until then, or until `release`,
 * the process stays alive even without an open connection.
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
