/**
 * For Keyv 5 and 6, and what is built on it, such as cache-manager: a store that all processes share.
 *
 * @module conclave/keyv
 */
export { KeyvConclave } from './adapters/keyv-store.ts'
