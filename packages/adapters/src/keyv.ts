/**
 * For Keyv 4 to 6, and what is built on it, such as cache-manager: a store that all processes share.
 *
 * @module conclave/keyv
 */
export { KeyvConclave, type KeyvOptions } from './keyv/keyv-store.ts'
