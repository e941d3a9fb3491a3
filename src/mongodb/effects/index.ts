/** The MongoDB provider: observations and effects for the pure planner. */

export { connectionSecretName, passwordSecret } from './changes/users/userObjects.ts';
export { encodeUserInfo, userConnectionString } from './core/connection.ts';
export { CLUSTER_FINALIZER, namedSecret, USER_FINALIZER, WARNINGS_ANNOTATION } from './core/names.ts';
export { addProvider, type ProviderOptions, type RunningProvider } from './setup.ts';
