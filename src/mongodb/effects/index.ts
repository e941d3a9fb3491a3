/** The MongoDB provider: observations and effects for the pure planner. */

export { encodeUserInfo, userConnectionString } from './connection.ts';
export { CLUSTER_FINALIZER, namedSecret, USER_FINALIZER, WARNINGS_ANNOTATION } from './names.ts';
export { addProvider, type ProviderOptions, type RunningProvider } from './setup.ts';
export { connectionSecretName, passwordSecret } from './userObjects.ts';
