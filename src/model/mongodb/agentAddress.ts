/** The loopback address that a member exempts from its limit on connections, so that its agent always gets in. */

/** Local applications connect from 127.0.0.1, and stay within the limit. */
export const AGENT_ADDRESS = '127.27.0.17';
export const AGENT_RANGE = `${AGENT_ADDRESS}/32`;
export const EXEMPT_OPTION = 'net.maxIncomingConnectionsOverride';
