// The pages that come when the first of them is opened.
export { default as search } from "./search.js";
export { default as changes } from "./changes.js";
export { default as history } from "./history.js";
export { default as leases } from "./leases.js";
export { default as access } from "./access.js";
export { default as cluster } from "./cluster.js";
export { default as query } from "./query.js";
export { default as table } from "./table.js";
