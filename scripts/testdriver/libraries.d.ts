// Tells tsc about the console's libraries, which Debian ships without types.
declare module "mithril";
declare module "diff";
declare module "d3-dsv";
declare module "yaml";
declare module "chart.js/*";
declare module "codemirror/*";
