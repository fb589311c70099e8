// The console's page. What every page needs is here; the rest is loaded with the
// page that uses it.
import m from "mithril";
import { Frame, begin } from "./pages/frame.js";

m.mount(document.body, Frame);
begin();
