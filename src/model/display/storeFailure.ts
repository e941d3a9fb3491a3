/** How a failure of the control plane's store is explained, in a status and by `belay doctor`. */
export const storeFailureText = (code: string): { readonly message: string; readonly fix: string } =>
  code === 'StoreFull'
    ? {
        message: "the control plane's disk is full",
        fix: 'free space on the disk of the store, or enlarge it; members on that disk may have stopped',
      }
    : { message: `the control plane's store fails with ${code}`, fix: "read the control plane's log" };
