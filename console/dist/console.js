/*! preact

The MIT License (MIT)

Copyright (c) 2015-present Jason Miller

Permission is hereby granted, free of charge, to any person obtaining a copy
of this software and associated documentation files (the "Software"), to deal
in the Software without restriction, including without limitation the rights
to use, copy, modify, merge, publish, distribute, sublicense, and/or sell
copies of the Software, and to permit persons to whom the Software is
furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all
copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR
IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY,
FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE
AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER
LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM,
OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE
SOFTWARE.
*/
/*! uplot

The MIT License (MIT)

Copyright (c) 2022 Leon Sorokin

Permission is hereby granted, free of charge, to any person obtaining a copy
of this software and associated documentation files (the "Software"), to deal
in the Software without restriction, including without limitation the rights
to use, copy, modify, merge, publish, distribute, sublicense, and/or sell
copies of the Software, and to permit persons to whom the Software is
furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in
all copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR
IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY,
FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE
AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER
LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM,
OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN
THE SOFTWARE.
*/
"use strict";(()=>{var ae,Ls,Hu,un,Zl,ll,Rs,el,Es,tr,Xl,Ds,Mo=Symbol.for("pv"),rl={},sl=[],zu=/^m(i|n|o|s|text|space)$/,Ns=Array.isArray,Os=sl.slice,Tn=Object.assign;function Cn(e){e&&e.parentNode&&e.remove()}function tl(e,t,n,o,l){var s={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Mo,__v:l||++Ls,__i:-1,__u:0};return!l&&ae.vnode&&ae.vnode(s),s}function Y(e){return e.children}function nl(e,t){this.props=e,this.context=t,this.__g=0}function Mn(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&n.__e)return n.__e;if(typeof e.type!=
"function"||e.props.__P)return null}return e.__&&Mn(e.__,e.__i+1)}function er(e){(8&e.__g||(e.__g|=8,un.push(e),ll++))&&Zl==ae.debounceRendering||((Zl=ae.debounceRendering)||queueMicrotask)(Fs)}function Fs(){
try{for(var e,t,n,o,l,s,a,c=1;un.length;)if(ae.__k&&ae.__k(),un.length>c&&un.sort(Rs),e=un.shift(),c=un.length,e&&8&e.__g&&(l=e.__P)&&(o=(t=e.__v).__e,s=[],a=[],(n=Tn({constructor:Mo},t)).__v=t.__v+1,
ae.vnode&&ae.vnode(n),nr(l,n,t,e.__n,l.namespaceURI,32&t.__u?[o]:null,s,o||Mn(t),32&t.__u,a),n.__v=t.__v,n.__.__k[n.__i]=n,Hs(s,n,a),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=
null,n.__k.some(function(d){return d&&(n.__e=d.__e)})}finally{(ll=un.length)&&(Zl||queueMicrotask)(Fs)}}function $s(e,t,n,o,l,s,a,c,d,m,g){var _,y,b,v,P,A,E,S=o.__k||sl;for(Ns(t)||(t=[t]),d=Vu(n,t,S,d,
A=t.length),_=0;_<A;_++)(b=n.__k[_])!=null&&(y=~b.__i&&S[b.__i]||rl,b.__i=_,E=nr(e,b,y,l,s,a,c,d,m,g),v=b.__e,(y.ref!=b.ref||8&y.__u)&&(y.ref&&or(y.ref,null,b,y),b.ref&&g.push(b.ref,b.__c||v,b)),P=P||
v,!(4&b.__u)||b.__v&&d&&d==y.__e&&typeof b.type=="function"?typeof b.type=="function"&&E!==void 0?d=E:v&&(d=v.nextSibling):d=Bs(b,d,e,!y.__v),y.__&&(y.__=y.__e=null),b.__u&=-21);return n.__e=P,d}function Vu(e,t,n,o,l){
var s,a,c,d,m,g,_,y,b,v=n.length,P=v,A=0,E=0,S=e.__k=Array(l);for(s=0;s<l;s++)(a=t[s])!=null&&typeof a!="boolean"&&typeof a!="function"?(typeof a!="object"||a.constructor===String?a=S[s]=tl(null,a):Ns(
a)?a=S[s]=tl(Y,{children:a}):a.constructor===Mo&&a.__b?a=S[s]=tl(a.type,a.props,a.key,a.ref,a.__v):S[s]=a,d=s+A,a.__=e,a.__b=e.__b+1,c=null,~(m=a.__i=Uu(a,n,d,P))&&(P--,(c=n[m])&&(c.__u|=2)),c&&c.__v?
(a.__u|=16,m==d-1?A--:m==d+1?A++:m!=d&&(m>d?A--:A++,E=1)):(~m||(l>v?A--:l<v&&A++),typeof a.type!="function"&&(a.__u|=4))):S[s]=null;if(E){for(g=[],_=[],s=0;s<l;s++)if((a=S[s])&&16&a.__u){for(A=0,y=g.length;A<
y;)g[b=A+y>>1]<a.__i?A=b+1:y=b;g[A]=a.__i,_[s]=A+1}for(A=g.length;s--;)_[s]&&(_[s]==A?A--:S[s].__u|=4)}if(P)for(s=0;s<v;s++)!(c=n[s])||2&c.__u||(c.__e==o&&(o=Mn(c)),lr(c,c));return o}function Bs(e,t,n,o){
var l,s,a,c,d;if(typeof e.type=="function"){if(e.props.__P)return t;if(l=e.__k)for(s=0;s<l.length;s++)(a=l[s])&&(a.__=e,t=Bs(a,t,n,!1));return t}for(t&&!t.parentNode&&(t=Mn(e))&&!t.parentNode&&(t=null),
c=e.__e,d=t;d&&d.nodeType==8;)d=d.nextSibling;for(c!=d&&(!o&&n.moveBefore&&c.parentNode?n.moveBefore(c,t):n.insertBefore(c,t||null)),t=c;(t=t&&t.nextSibling)&&t.nodeType==8&&!t.data.startsWith("$s");)
;return t}function Uu(e,t,n,o){var l,s=e.key,a=e.type,c=t[n],d=c&&!(2&c.__u);if(c===null&&s==null||d&&s==c.key&&a==c.type)return n;if(o>(d?1:0)){for(l=n-1;l>=0;l--)if((c=t[l])&&!(2&c.__u)&&s==c.key&&a==c.type)return l;
for(l=n+1;l<t.length;l++)if((c=t[l])&&!(2&c.__u)&&s==c.key&&a==c.type)return l}return-1}function As(e,t,n){n==null&&(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function Xo(e,t,n,o,l){var s,a;if(t=="sty\
le")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.cssText=o=""),o)for(t in o)n&&t in n||As(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||As(e.style,t,n[t])}else if(t[0]=="o"&&
t[1]=="n")typeof n!="function"&&(n=null),(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(a=Xl[t]||(Xl[t]=Wu(t)),(e.__a||(e.__a={}))[t]=tr,s=t!=(t=t.replace(Es,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,a,s):e.removeEventListener(t,a,s));else{if(l=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!="width"&&t!="height"&&t!="href"&&t!="l\
ist"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?
e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Wu(e){return function(t){var n=this.__e;if(n){if(n=n[e],t[el]==null)t[el]=tr++;else if(t[el]<this.__a[e])return;return n(ae.event?
ae.event(t):t)}}}function nr(e,t,n,o,l,s,a,c,d,m){var g,_,y,b,v,P,A,E,S,L,x,K,F,Q,U,Z,V,M,W=t.type;if(t.constructor!==Mo)return null;128&n.__u&&(d=32&n.__u,g=n.__c.__z)&&(t.__u|=d,_=s=[],g.nodeType==8?
c=ol(g,s):s.push(g),c=s[0]||c),(g=ae.__b)&&g(t);e:if(typeof W=="function"){y=a.length;try{if(E=t.props,S=(g=W.prototype)&&g.render,L=(g=W.contextType)&&o[g.__c],x=g?L?L.props.value:g.__:o,(b=n.__c)?(t.
__c=b,2&b.__g&&(b.__g|=1)):(S?t.__c=b=new W(E,x):(t.__c=b=new nl(E,x),b.constructor=W,b.render=Gu),L&&L.sub(b),b.state||(b.state={}),b.__n=o,b.__g|=8,b.__h=[],b.__k=[]),S&&(b.__s||(b.__s=b.state),W.getDerivedStateFromProps&&
(b.__s==b.state&&(b.__s=Tn({},b.__s)),Tn(b.__s,W.getDerivedStateFromProps(E,b.__s)))),v=b.props,P=b.state,b.__v=t,n.__c){if(E!==v&&S&&!W.getDerivedStateFromProps&&b.componentWillReceiveProps&&b.componentWillReceiveProps(
E,x),t.__v==n.__v&&!(8&b.__g)||!(4&b.__g)&&b.shouldComponentUpdate&&b.shouldComponentUpdate(E,b.__s,x)===!1){t.__v!=n.__v&&(b.props=E,b.state=b.__s,b.__g&=-9),t.__e=n.__e,t.__k=n.__k,t.__k.some(function(D){
D&&(D.__=t)}),sl.push.apply(b.__h,b.__k),b.__k=[],b.__h.length&&a.push(b),c=Mn(n);break e}b.componentWillUpdate&&b.componentWillUpdate(E,b.__s,x),S&&b.componentDidUpdate&&b.__h.push(function(){b.componentDidUpdate(
v,P,A)})}else S&&!W.getDerivedStateFromProps&&b.componentWillMount&&b.componentWillMount(),S&&b.componentDidMount&&b.__h.push(b.componentDidMount);b.context=x,b.props=E,b.__P=e,b.__g&=-5,K=ae.__r,F=S?
1:25;do b.__g&=-9,K&&K(t),g=b.render(b.props,b.state=b.__s,b.context);while(8&b.__g&&--F);S&&(sl.push.apply(b.__h,b.__k),b.__k=[]),b.state=b.__s,b.getChildContext&&(o=Tn({},o,b.getChildContext())),S&&
n.__c&&b.getSnapshotBeforeUpdate&&(A=b.getSnapshotBeforeUpdate(v,P)),Q=g&&g.type===Y&&g.key==null?g.props.children:g,E.__P&&(g=c,l=(e=E.__P).namespaceURI,d=s=null,n.props&&n.props.__P!=e&&(n.__k.some(
function(D){D&&lr(D,D)}),n.__k=null),c=n.__k&&Mn(n,0)),c=$s(e,Q,t,n,o,l,s,a,c,d,m),E.__P&&(t.__e=null,c=g),t.__u&=-161,_&&_.some(Cn),b.__h.length&&a.push(b),1&b.__g&&(b.__g&=-4)}catch(D){if(a.length=y,
t.__v=null,d||s)if(D&&D.then){if(t.__u|=128|d,s){for(~(V=s.indexOf(c||void 0))||(V=s.length);(M=s[V-1])&&M.nodeType==8;)V--;for(;V<s.length;V++)if(M=s[V])if(s[V]=null,U){if(M==Z)break}else{if(M.nodeType!=
8)break;M.data.startsWith("$s")&&(Z=ol(U=M))}}if(!U){for(;c&&c.nodeType==8&&c.nextSibling;)c=c.nextSibling;U=c}(g=ol(U=t.__c.__z||(t.__c.__z=U)))?(t.__e=U,c=g):t.__e=c,c=c&&c.nextSibling}else s&&s.some(
Cn);else t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(G){G&&(G.__=t)}),D&&D.then||Is(t),(g=n.__c)&&g.__v!=t&&((t.__c=g).__v=t),ae.__e(D,t,n)}}else c=t.__e=qu(n.__e,t,n,o,l,s,a,d,m,e);return(g=
ae.diffed)&&g(t),c}function ol(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}
t&&t.push(e)}}function Is(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(Is))}function Hs(e,t,n){for(var o=0;o<n.length;)or(n[o++],n[o++],n[o++]);ae.__c&&ae.__c(t,e),e.some(function(l){try{e=l.__h,l.__h=
[],e.some(function(s){s.call(l)})}catch(s){ae.__e(s,l.__v)}})}function qu(e,t,n,o,l,s,a,c,d,m){var g,_,y,b,v,P,A,E,S=n.props||rl,L=t.props,x=t.type;if(x=="svg"?l="http://www.w3.org/2000/svg":x=="math"?
l="http://www.w3.org/1998/Math/MathML":l||(l="http://www.w3.org/1999/xhtml"),s){for(g=0;g<s.length;g++)if((v=s[g])&&(x?v.localName==x:v.nodeType==3)){e=v,s[g]=null;break}}if(!e){if(E=m.ownerDocument||
document,!x)return E.createTextNode(L);e=E.createElementNS(l,x,L.is?L:m),c&&(ae.__m&&ae.__m(t,s),c=!1),s=null}if(x){if(m=x=="template"&&e.content||e,s=x=="textarea"&&L.defaultValue!=null?null:s&&Os.call(
m.childNodes),!c&&s)for(S={},g=0;g<e.attributes.length;g++)S[(v=e.attributes[g]).name]=v.value;for(g in S)v=S[g],g=="dangerouslySetInnerHTML"?y=v:g=="children"||g in L||g=="value"&&"defaultValue"in L||
g=="checked"&&"defaultChecked"in L||Xo(e,g,null,v,l);for(g in L)v=L[g],g=="children"?b=v:g=="dangerouslySetInnerHTML"?_=v:g=="value"?P=v:g=="checked"?A=v:c&&typeof v!="function"||S[g]===v||Xo(e,g,v,S[g],
l);_?(c||y&&(_.__html==y.__html||_.__html==e.innerHTML)||(e.innerHTML=_.__html),t.__k=[]):(y&&(e.textContent=""),(x=="foreignObject"||l=="http://www.w3.org/1998/Math/MathML"&&zu.test(x))&&(l="http://w\
ww.w3.org/1999/xhtml"),$s(m,b,t,n,o,l,s,a,s?s[0]:n.__k&&Mn(n,0),c,d),s&&s.some(Cn)),c&&x!="textarea"||(g="value",x=="progress"&&P==null?e.removeAttribute(g):P==null||P===e[g]&&(x!="progress"||P)||Xo(e,
g,P,S[g],l),g="checked",A!=null&&A!=e[g]&&Xo(e,g,A,S[g],l))}else S===L||c&&e.data==L||(e.data=L);return e}function or(e,t,n,o){try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&
(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(l){ae.__e(l,n)}}function lr(e,t,n){var o,l,s,a;if(ae.unmount&&ae.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||or(o,null,t,e),o=e.
__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(c){ae.__e(c,t)}o.__P=o.__n=null}if(o=e.__k)for(a=0;a<o.length;a++)o[a]&&lr(o[a],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.
__c)&&(o=o.__z)&&(l=ol(o,s=[]))&&(o==e.__e&&s.some(Cn),Cn(l),Cn(o)),Cn(e.__e)),e.__e=e.__c=e.__=null}function Gu(e,t,n){return this.constructor(e,n)}function zs(e,t){var n,o,l,s;ae.__&&ae.__(e,t),t.nodeType==
9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=tl(Y,{children:[e]}),l=[],s=[],nr(t,t.__k,o||rl,rl,t.namespaceURI,o?null:t.firstChild?Os.call(t.childNodes):null,l,o?o.__e:t.firstChild,n,s),
Hs(l,t.__k,s),t.__k.props.children=null}function Vs(e){function t(n){var o,l;return this.getChildContext||(o=new Set,(l={})[t.__c]=this,this.getChildContext=function(){return l},this.shouldComponentUpdate=function(s){this.props.value!=s.value&&
o.forEach(function(a){a.__g|=4,er(a)})},this.sub=function(s){o.add(s);var a=s.componentWillUnmount;s.componentWillUnmount=function(){o.delete(s),a&&a.call(s)}}),n.children}return t.__c="__cC"+Ds++,t.__=
e,t.Provider=(t.Consumer=function(n,o){return n.children(o)}).contextType=t,t}ae={__e:function(e,t,n,o){for(var l,s,a;t=t.__;)if((l=t.__c)&&(t=l.__v)&&!(1&l.__g)){l.__g|=4;try{if((a=(s=l.constructor)&&s.getDerivedStateFromError)&&l.setState(s.getDerivedStateFromError(e)),l.componentDidCatch&&
(l.componentDidCatch(e,o||{}),a=1),a&&8&l.__g)return void(l.__g|=2)}catch(c){e=c}}throw ll=0,e}},Ls=0,Hu=function(e){return e!=null&&e.constructor===Mo},nl.prototype.setState=function(e,t){var n=this.
__s;n&&n!=this.state||(n=this.__s=Tn({},this.state)),typeof e=="function"&&(e=e(Tn({},n),this.props)),e&&(Tn(n,e),this.__v&&(t&&this.__k.push(t),er(this)))},nl.prototype.forceUpdate=function(e){this.__v&&
(this.__g|=4,e&&this.__h.push(e),er(this))},nl.prototype.render=Y,un=[],ll=0,Rs=function(e,t){return e.__v.__b-t.__v.__b},el=Symbol(),Es=/(PointerCapture)$|Capture$/i,tr=0,Xl={},Ds=0;var Qs,lt,Us,rr=Object.is,il=0,Js=[],al=[],qe=ae,Ws=qe.__r,qs=qe.diffed,Gs=qe.__c,js=qe.unmount;function Ao(e){var t=Qs++;qe.__h&&qe.__h(lt,t,il||e),il=0;var n=lt.__H||(lt.__H={__:[],__h:[]});return n.
__[t]||(n.__[t]={})}function me(e){return il=1,ju(ei,e)}function ju(e,t,n){var o,l=Ao(2);return l.t=e,l.__c||(l.__=[n?n(t):ei(void 0,t),function(s){var a=(l.__N||l.__)[0],c=l.t(a,s);rr(a,c)||(l.__N=[c,
l.__[1]],l.__c.setState({}))}],l.__c=lt,lt.__f||(lt.__f=!0,lt.shouldComponentUpdate=(o=lt.shouldComponentUpdate,function(s,a,c){var d=this.__H;if(!d)return!0;var m=!1,g=this.props!=s;if(d.__.some(function(y){
y.__N&&(m=!0,rr(y.__[0],y.__N[0])||(g=!0))}),o){var _=o.call(this,s,a,c);return m?_||g:_}return!m||g}))),l.__}function Lo(e,t){var n=Ao(3);!qe.__s&&ir(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,lt.__H.__h.push(
n))}function no(e,t){var n=Ao(4);!qe.__s&&ir(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,lt.__h.push(n))}function ht(e){return il=5,Ku(function(){return{current:e}},[])}function Ku(e,t){var n=Ao(7);return ir(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function Zs(e){var t=lt.context[e.__c],n=Ao(9);return n.c=e,t?(n.__==null&&(n.__=!0,t.sub(lt)),t.props.value):e.__}function Xs(e){for(var t,n=[],o=function(){try{Po(t)}catch(l){e?qe.__e(l,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw l},n.push(t))}};t=al.shift();)o();al=n}function Yu(){var e;do for(Xs(1);e=Js.shift();){
var t=e.__H;if(e.__P&&t)try{t.__h.some(Po),t.__h.some(sr),t.__h=[]}catch(n){t.__h=[],qe.__e(n,e.__v)}}while(al.length)}qe.__k=Xs,qe.__r=function(e){Ws&&Ws(e);var t=e.__c,n=t.__H;n&&(lt==t?t.__h=[]:(n.
__h.some(Po),n.__h.some(sr)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),lt=t,Qs=0},qe.diffed=function(e){qs&&qs(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&Ys(Js.push(t)),t.
__H.__.some(function(n){n.u&&(n.__H=n.u)})),lt=null},qe.__c=function(e,t){t.some(function(n){try{n.__h.some(Po),n.__h=n.__h.filter(function(o){return!o.__||sr(o)})}catch(o){n.__h=[function(){throw o}]}}),
Gs&&Gs(e,t)},qe.unmount=function(e){js&&js(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(l){try{if(l.__P&&l.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}l.__P=n,Ys(
al.push(l))}else Po(l)}catch(s){t=s}}),o.__H=void 0,t&&qe.__e(t,o.__v))};var Ks=typeof requestAnimationFrame=="function";function Qu(e){var t=function(){clearTimeout(n),Ks&&cancelAnimationFrame(o),setTimeout(
e)},n=setTimeout(t,35),o=Ks&&requestAnimationFrame(t)}function Ys(e){e!=1&&Us==qe.requestAnimationFrame||((Us=qe.requestAnimationFrame)||Qu)(Yu)}function Po(e){var t=e.__c;typeof t=="function"&&(e.__c=
void 0,t())}function sr(e){e.__c=e.__()}function ir(e,t){return!e||e.length!=t.length||t.some(function(n,o){return!rr(n,e[o])})}function ei(e,t){return typeof t=="function"?t(e):t}var Ro="token";var ul=class extends Error{constructor(n,o){super(n);this.status=o}status};async function ar(e,t){let n=sessionStorage.getItem(Ro),o={"x-holdfast-order":"1",...n&&{authorization:`Bearer ${n}`}},l=()=>{
let d=t.method==="POST"?" The request may or may not have taken effect.":"";throw new ul(`The node does not answer.${d}`,null)},s=await fetch(e,{...t,headers:o,cache:"no-store"}).catch(l),a=await s.text().
catch(l);if(s.ok)return a;s.status===401&&n===sessionStorage.getItem(Ro)&&sessionStorage.removeItem(Ro);let c=s.headers.get("content-type")?.startsWith("application/json");throw new ul(c?JSON.parse(a).
error:a||`HTTP status ${s.status}`,s.status)}function ur(e,t){return ar(e,{signal:AbortSignal.any([t,AbortSignal.timeout(35e3)])})}async function qt(e,t){return JSON.parse(await ur(e,t))}async function Ke(e,t){
return JSON.parse(await ar(e,{method:"POST",body:JSON.stringify(t),signal:AbortSignal.timeout(35e3)}))}var ti=(e,t)=>ar(e,{method:"POST",body:t});async function ni(e,t){let{token:n}=await Ke("login",{
name:e,password:t});sessionStorage.setItem(Ro,n)}async function oi(){await Ke("logout").catch(e=>{e.status!==401&&alert(`The login stays valid for 5 more minutes. ${e.message}`)}),sessionStorage.removeItem(
Ro),location.assign(location.pathname)}var Ju=new Intl.NumberFormat("en",{notation:"compact",maximumSignificantDigits:3}),oo=e=>Ju.format(e),Tt=(e,t)=>`${e} ${t}${e===1?"":"s"}`,lo=e=>e<1?`${oo(e*1e3)} ms`:`${oo(e)} s`,ro=e=>e.replace("T",
" ").replace("Z"," UTC"),cr=e=>e.charAt(0).toUpperCase()+e.slice(1),li=e=>cr(e).replace(/\.?\s*$/,"."),ri=e=>e.reduce((t,n)=>t+n,0);function Mt(e){let t=["B","kB","MB","GB","TB","PB"],n=Math.max(0,t.findLastIndex(
(o,l)=>e>=.9995*1e3**l));return`${oo(e/1e3**n)} ${t[n]}`}function Pn(e){let t=Object.entries({days:86400,h:3600,min:60}),[n,o]=t.find(([,l])=>e>=2*l)??["s",1];return`${Math.max(0,Math.floor(e/o))} ${n}`}
function Ce(e){let t=n=>`\\u${n.charCodeAt(0).toString(16).padStart(4,"0")}`;return e.replace(/(?![\t\n])[\p{Cc}\p{Bidi_Control}]/gu,t)}function Zt(e,t,n){let[o,l]=me({}),[s,a]=me(0);return Lo(()=>{let c=new AbortController,{signal:d}=c,m=async g=>{let _=await t(d,g).then(y=>({data:y}),y=>({error:y}));d.aborted||(l({key:e,..._}),n&&_.
error?.status!==403&&setTimeout(()=>d.aborted||m(_.data),n))};return m(),()=>c.abort()},[e,s,n]),{...o.key===e&&o,reload:()=>a(c=>c+1)}}function Je(e,t){return Zt(e,n=>qt(e,n),t)}function cn(){let[e,t]=me(
{});return{...e,run:o=>{e.isBusy||(t({isBusy:!0}),o().then(()=>t({}),l=>t({error:l})))}}}var Zu=Symbol.for("pv"),Xu=0;function i(e,t,n,o,l,s){t||(t={});var a,c,d=t;if("ref"in d&&typeof e!="function")for(c in d={},t)c=="ref"?a=t[c]:d[c]=t[c];var m={type:e,props:d,key:n,ref:a,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Zu,
__v:--Xu,__i:-1,__u:0};return(l||s)&&(m.__source=l,m.__self=s),ae.vnode&&ae.vnode(m),m}var cl="M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2",ec={logo:"M5.25 4.5v7M10.75 4.5v7M5.25 8h5.5",pulse:"M1 8h3l2-5 4 10 2-5h3",clock:`${cl}M8 5v3l2 2`,sliders:"M2 4h12M2 8h12M2 12h12M5 2.5v3M11 6.5v3M7 10.5v3",
database:"M3 4c0-2.6 10-2.6 10 0S3 6.6 3 4v8c0 2.6 10 2.6 10 0V4M3 8c0 2.6 10 2.6 10 0",table:"M2 3h12v10H2zM2 6.5h12M6 3v10",log:"M2 4v8M5 4v8M8 8h6M11 5l3 3-3 3",group:"M2 8h12M14 3H9L6 8l3 5h5",bucket:"\
M2 3h12l-2 11H4zM3 6.5h10",tree:"M2 2h5v3H2zM4.5 5v8H13M4.5 9H13",key:"M5 5a3 3 0 1 0 0 6 3 3 0 0 0 0-6M8 8h6v3M11.5 8v2",user:"M8 2a3 3 0 1 0 0 6 3 3 0 0 0 0-6M2.5 14c1-4.5 10-4.5 11 0",theme:`${cl}v\
12M8 5h5M8 8h6M8 11h5`,good:`${cl}M5.5 8l2 2 3-4`,warning:"M8 2l6.5 12h-13zM8 6.5v3M8 11.7v.1",bad:`${cl}M6 6l4 4M10 6l-4 4`};function Gt({name:e}){return i("svg",{class:"icon",viewBox:"0 0 16 16","ar\
ia-hidden":"true",children:i("path",{d:ec[e]})})}function fn(){return i("span",{class:"brand",children:[i(Gt,{name:"logo"}),"Holdfast"]})}function Ze({title:e,about:t,children:n}){return i("header",{class:"heading",children:[i("div",{children:[i("h1",
{children:e}),i("p",{class:"muted",children:t})]}),i("div",{class:"row",children:n})]})}function oe({title:e,tools:t,children:n}){return i("section",{class:"card","aria-label":typeof e=="string"?e:void 0,
children:[i("header",{children:[i("h2",{children:e}),i("div",{class:"row",children:t})]}),n]})}function pn({title:e,value:t,about:n}){return i("section",{class:"card figure","aria-label":e,children:[i(
"span",{class:"muted",children:e}),i("strong",{children:t??"\u2013"}),i("small",{children:n})]})}function Ee({titles:e,rows:t,empty:n}){return t.length===0?i("p",{class:"empty",children:n}):i("div",{class:"\
scroller",tabIndex:0,children:i("table",{children:[i("thead",{children:i("tr",{children:e.map(o=>i("th",{scope:"col",children:o}))})}),i("tbody",{children:t.map(o=>i("tr",{children:o.map(l=>i("td",{children:l}))}))})]})})}function Me({tone:e,children:t}){return i("span",{class:`badge ${e??""}`,children:[e&&i(Gt,{name:e}),t]})}function jt({tone:e,title:t,children:n}){return i("div",{class:`notice ${e}`,role:e==="bad"?"a\
lert":"status",children:[i(Gt,{name:e}),i("div",{children:[i("strong",{children:t}),n]})]})}function An({text:e}){return i(Y,{children:li(e).split("`").map((t,n)=>n%2?i("code",{children:t}):t)})}function Xt({
error:e,children:t}){return e?i(jt,{tone:"bad",title:i(An,{text:e.message.slice(0,2e3)}),children:t}):null}function Le({loaded:e,children:t}){return e.error?i(Xt,{error:e.error,children:i("button",{onClick:e.
reload,children:"Try again"})}):e.data===void 0?i("p",{class:"empty",children:"Loading\u2026"}):i(Y,{children:t(e.data)})}var Eo=document.documentElement;Eo.dataset.theme=localStorage.getItem("theme")??"";function tc(){let e=Eo.dataset.theme?Eo.dataset.theme==="dark":matchMedia("(prefers-color-scheme: dark)").matches;Eo.
dataset.theme=e?"light":"dark",localStorage.setItem("theme",Eo.dataset.theme)}function fl(){return i("button",{onClick:tc,children:[i(Gt,{name:"theme"}),"Switch theme"]})}var nc=500,oc=Object.entries({kill:"start",pause:"resume",isolate:"reconnect"}),lc={kill:"lose region",start:"bring back"},rc={ONE:["CQL","write and read at ONE","one replica"],QUORUM:["CQL","write an\
d read at QUORUM","a majority"],ALL:["CQL","write and read at ALL","all replicas"],etcd_local_read:["etcd","serializable read","this node"],etcd_read:["etcd","linearizable read","a majority"],etcd_write:[
"etcd","put","a majority"],znode_write:["ZooKeeper","set data","a majority"],sql_write:["PostgreSQL","commit","a majority"],kafka_write:["Kafka","produce","the leader and a majority"],s3_write:["S3","\
put object","a majority"]};function si(){let e=Je("demo",nc);return i("main",{class:"demo",children:[i("header",{class:"heading",children:[i(fn,{}),i(fl,{})]}),i(Ze,{title:"What still answers?",about:"\
Isolate a node. Requests that need a majority fail there, and stay consistent. The others stay available, and may return old data."}),i(Le,{loaded:e,children:({nodes:t,events:n})=>i(Y,{children:[i("di\
v",{class:"columns",children:t.map(o=>i(sc,{node:o}))}),i(oe,{title:"Requests through each node",children:i(ic,{nodes:t})}),i(oe,{title:"Events",children:i("pre",{class:"body",children:n.toReversed().
join(`
`)})})]})})]})}function sc({node:e}){let{run:t,error:n}=cn(),o=e.condition==="runs"?"good":e.condition==="killed"?"bad":"warning",l=oc.map(([s,a])=>e.actions.includes(a)?[a,"primary"]:[s]);return i(oe,
{title:e.region?`Region ${e.region}: node ${e.number}`:`Node ${e.number}`,tools:i(Me,{tone:o,children:e.condition}),children:[i("dl",{class:"body",children:[i("dt",{children:"Console"}),i("dd",{children:i(
"a",{href:`http://${e.http}/`,target:"_blank",children:e.http})}),i("dt",{children:"Leads"}),i("dd",{class:"clipped",children:e.leads.join(", ")||"\u2013"}),i("dt",{children:"Lacks"}),i("dd",{children:Tt(
e.missing_rows,"CQL row")})]}),i(Xt,{error:n}),i("footer",{class:"faults",children:l.map(([s,a])=>i("button",{class:a,disabled:!e.actions.includes(s),onClick:()=>t(()=>Ke(`demo/${e.number}/${s}`)),children:(e.
region&&lc[s])??s}))})]})}function ic({nodes:e}){let t=Object.entries(rc).map(([n,[o,l,s]])=>[i(Y,{children:[i("strong",{children:o})," ",l]}),i("span",{class:"muted",children:s}),...e.map(a=>i("div",
{class:"outcome",children:ac(a.outcomes[n])}))]);return i(Ee,{titles:["Request","Needs",...e.map(n=>n.region??`Node ${n.number}`)],rows:t})}function ac(e){return typeof e=="number"?i(Me,{tone:"good",children:lo(
e)}):i(Me,{tone:e==="fails"?"bad":void 0,children:e??"not tried yet"})}function fr({label:e,submit:t,children:n}){let{run:o,isBusy:l,error:s}=cn();return i("form",{class:"body",onSubmit:c=>{c.preventDefault();let d=c.currentTarget;o(async()=>{await t(Object.fromEntries(new FormData(
d))),d.closest("dialog")?.close()})},children:[n,i(Xt,{error:s}),i("button",{class:"primary","aria-busy":l,children:e})]})}function Do({title:e,onClose:t,children:n}){let o=ht(null);return no(()=>{o.current.
showModal(),o.current.querySelector("input, select")?.focus()},[]),i("dialog",{class:"card",ref:o,"aria-label":e,onClose:t,children:[i("header",{children:[i("h2",{children:e}),i("button",{onClick:()=>o.
current.close(),children:"Close"})]}),n]})}function Fe({kind:e,...t}){let[n,o]=me(!1);return i(Y,{children:[i("button",{class:e,onClick:()=>o(!0),children:t.label}),n&&i(Do,{title:t.label,onClose:()=>o(
!1),children:i(fr,{...t})})]})}function ii({onLogin:e}){return i("main",{class:"centered",children:[i(fn,{}),i(oe,{title:`Log in to ${location.host}`,children:i(fr,{label:"Log in",submit:({name:t,password:n})=>ni(t,n).then(e),children:[
i("label",{children:["Name",i("input",{name:"name",autocomplete:"username",required:!0,autofocus:!0})]}),i("label",{children:["Password",i("input",{name:"password",type:"password",autocomplete:"curren\
t-password",required:!0})]})]})}),i("small",{children:["No user yet? Run ",i("code",{children:"holdfast user add NAME --superuser"})," on the node."]})]})}var pr=Vs(null),ut=()=>Zs(pr);function pl(e){return/^[\w./:=@-]+$/.test(e)?e:`'${Ce(e).replaceAll("'","'\\''")}'`}function No({title:e,text:t}){let[n,o]=me("");return i("div",{class:"command",children:[i("small",{children:e}),i("p\
re",{children:t}),isSecureContext&&i("button",{onClick:()=>navigator.clipboard.writeText(t).then(()=>o(t)),children:n===t?"Copied":"Copy"})]})}var uc=5e3,cc=20;function ai(){let e=Je("backup",uc);return i(Y,{children:[i(Ze,{title:"Restore points",about:"A restore point has the data of all protocols and nodes at one moment."}),i(Le,{loaded:e,
children:t=>i(fc,{report:t})}),i(mc,{})]})}function dr({report:e}){if(!e?.schedule)return i(pn,{title:"Last backup",value:e&&"Off",about:e&&"No backups are scheduled"});let t=Math.max(0,...Object.values(
e.nodes).map(o=>o.last_complete_ms??0)),n=t?`${Pn((e.now_ms-t)/1e3)} ago`:"None yet";return i(pn,{title:"Last backup",value:n,about:`One every ${Pn(e.schedule.every_s)}`})}function fc({report:e}){if(!e.
schedule)return i(oe,{title:"Backups are off",children:i("div",{class:"body",children:i(No,{title:"This command makes a restore point each minute, in a bucket or a directory.",text:"holdfast backup st\
art s3://backups/prod --plaintext"})})});let{url:t,keep_s:n}=e.schedule;return i(Y,{children:[Object.entries(e.nodes).map(([o,{failure:l}])=>l&&i(jt,{tone:"bad",title:`Backups fail on node ${o}: ${l.reason}`})),
i("div",{class:"figures",children:[i(dr,{report:e}),i(pn,{title:"Kept for",value:Pn(n),about:`In ${t}`})]}),e.schedule.has_standby&&i(pc,{report:e}),i(dc,{url:t},t)]})}function pc({report:e}){let t=Object.
entries(e.nodes).map(([n,{standby:o}])=>{let{follower:l}=o;if(!l)return[n,i(Me,{tone:"bad",children:"none"}),"\u2013","\u2013"];let s=l.point_ms?Pn((e.now_ms-l.point_ms)/1e3):"No point yet";return[n,l.
address,s,l.failure??"\u2013"]});return i(oe,{title:"Standby",children:i(Ee,{titles:["Node","Follower","Behind by","Last error"],rows:t})})}function dc({url:e}){let t=Je("backup/points"),[n,o]=me(cc),
[l,s]=me(null),a=c=>[ro(c.time),i(Me,{tone:c.state==="complete"?"good":"warning",children:c.state}),c.nodes.join(", "),Mt(c.bytes),c.state==="complete"&&i("button",{onClick:()=>s(c),children:"How to r\
estore"})];return i(oe,{title:"Points",tools:i("button",{onClick:t.reload,children:"Refresh"}),children:[i(Le,{loaded:t,children:({points:c})=>i(Y,{children:[i(Ee,{titles:["Time","State","Nodes","Size",
"Actions"],rows:c.slice(-n).reverse().map(a),empty:"No point is uploaded yet."}),i("footer",{children:[i("small",{children:Tt(c.length,"point")}),c.length>n&&i("button",{onClick:()=>o(n*2),children:"S\
how older points"})]})]})}),l&&i(Do,{title:`Restore ${ro(l.time)}`,onClose:()=>s(null),children:i("div",{class:"body",children:i(No,{title:"This command restores the point as one node. It does not cha\
nge this cluster.",text:`holdfast restore ${pl(e)} --at ${l.time} --data-dir restored`})})})]})}function mc(){let e=Je("snapshots"),t=(l,s)=>Ke(`snapshots/${encodeURIComponent(l)}/${s}`).then(e.reload),
n=l=>[l.name,ro(l.time),Mt(l.bytes),i(Fe,{label:"Delete",kind:"danger",submit:()=>t(l.name,"delete"),children:i("p",{children:["The snapshot ",l.name," will be deleted for good."]})})],o=i(Fe,{label:"\
Save snapshot",submit:({name:l})=>t(l,"save"),children:i("label",{children:["Name",i("input",{name:"name",required:!0})]})});return i(oe,{title:`Snapshots of node ${ut().node}`,tools:o,children:i(Le,{
loaded:e,children:({snapshots:l})=>i(Ee,{titles:["Name","Time","Size","Actions"],rows:l.map(n),empty:"No snapshots. A snapshot keeps the data of a single node on its own disk."})})})}var gt=(...e)=>`#/${e.map(encodeURIComponent).join("/")}`;function ui(){try{return location.hash.split("/").slice(1).map(decodeURIComponent)}catch{return[]}}function ci(){let[e,t]=me(ui);return no(()=>{
let n=()=>t(ui());return addEventListener("hashchange",n),()=>removeEventListener("hashchange",n)},[]),e}var Ln="ca.pem",hc=["client.secure=true","clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",`ssl.trustStore.location=${Ln}`],fi=({address:e,hasTls:t,user:n})=>[["kcat","-b",e],(t||n)&&["-X",
`security.protocol=${n?"SASL_":""}${t?"SSL":"PLAINTEXT"}`],t&&["-X",`ssl.ca.location=${Ln}`],n&&["-X","sasl.mechanism=PLAIN","-X",`sasl.username=${n}`,"-X","sasl.password=PASSWORD"]],gc={sql:({address:e,
hasTls:t,user:n},[o="postgres"])=>["psql",`postgresql://${encodeURIComponent(n??"postgres")}@${e}/${encodeURIComponent(o)}${t?`?sslmode=verify-full&sslrootcert=${Ln}`:""}`],cql:({host:e,port:t,hasTls:n,
user:o},[l])=>[n&&["env",`SSL_CERTFILE=${Ln}`],["cqlsh",e,t],n&&"--ssl",o&&["-u",o],l&&["-k",l]],topics:(e,[t,n])=>[...fi(e),t?["-C","-t",t]:"-L",n&&["-p",n]],groups:e=>[...fi(e),"-G","NEW_GROUP","TOP\
IC"],buckets:({url:e,hasTls:t,user:n},[o,l=""])=>[["aws","--endpoint-url",e],t&&["--ca-bundle",Ln],!n&&"--no-sign-request",["s3","ls"],o&&`s3://${o}/${l}`],znodes:({address:e,hasTls:t,user:n},[o="/"])=>[
t&&["env",`CLIENT_JVMFLAGS=${hc.map(l=>`-Dzookeeper.${l}`).join(" ")}`],["zkCli.sh","-server",e],!n&&["ls",o]],etcd:({url:e,hasTls:t,user:n},[o=""])=>[["etcdctl","--endpoints",e],t&&["--cacert",Ln],n&&
["--user",n],["get","--prefix","--",o.split(/%(?!25)/)[0].replaceAll("%25","%")]]},_c={buckets:'The client needs the keys from "holdfast user access-key NAME".',znodes:'Then log in with "addauth diges\
t NAME:PASSWORD".'};function pi({model:e,path:t}){let{listeners:n,user:o}=ut(),l=n.find(({protocol:b})=>b===e.protocol);if(!l)return null;let s=l.address.replace(/^(0\.0\.0\.0|\[::\])/,location.hostname),
[,a,c]=/^\[?(.*?)\]?:(\d+)$/.exec(s),d=l.tls!=="off",m={host:a,port:c,address:s,url:`${d?"https":"http"}://${s}`,hasTls:d,user:o},g=gc[e.name](m,t).flatMap(b=>b||[]),_=[...e.name==="groups"?["NEW_GROU\
P","TOPIC"]:[],...o&&e.protocol==="kafka"?["PASSWORD"]:[]],y=["Run this in a terminal.",_.length>0&&`Replace ${new Intl.ListFormat("en").format(_)}.`,o&&_c[e.name],d&&`${Ln} is the certificate authori\
ty, by default in holdfast-data/tls on the node.`];return i(oe,{title:"Connect",children:i("div",{class:"body",children:i(No,{title:y.filter(Boolean).join(" "),text:g.map(pl).join(" ")})})})}var di=[{name:"sql",title:"SQL tables",about:"The tables of PostgreSQL clients.",icon:"database",protocol:"postgresql",top:"Databases",statement:"SELECT version();"},{name:"cql",title:"CQL tables",about:"\
The tables of Cassandra clients.",icon:"table",protocol:"cql",top:"Keyspaces",statement:"SELECT * FROM system.local;"},{name:"topics",title:"Topics",about:"The topics of Kafka clients. A partition sho\
ws its records as they arrive.",icon:"log",protocol:"kafka",top:"All topics",root:["topics"]},{name:"groups",title:"Consumer groups",about:"The lag is the distance from a group's committed offsets to \
the ends of its partitions.",icon:"group",protocol:"kafka",top:"All groups",root:["groups"]},{name:"buckets",title:"Buckets",about:"The objects of S3, Google Cloud Storage and HDFS clients.",icon:"buc\
ket",protocol:"s3",top:"All buckets",foldersAt:1,escapePrefix:e=>e},{name:"znodes",title:"Znodes",about:"The tree of ZooKeeper clients.",icon:"tree",protocol:"zookeeper",top:"Root",foldersAt:0},{name:"\
etcd",title:"etcd keys",about:"The keys of etcd clients, grouped at each slash.",icon:"key",protocol:"etcd",top:"All keys",foldersAt:0,escapePrefix:e=>e.replaceAll("%","%25")}],mi=(e,t)=>e.root?t:[e.name,
...t],bc=12;function mr(e,t){return e.name==="sql"&&t.length===3?[...mr(e,[t[0]]),{title:`${t[1]}.${t[2]}`,path:t}]:t.flatMap((n,o)=>{let l=(a,c)=>({title:a,path:[...t.slice(0,o),c]});return o!==e.foldersAt?
l(e.name==="topics"&&o===1?`partition ${n}`:n,n):[...n.matchAll(e.name==="znodes"?/\/([^/]+)/g:/(?!$)([^/]*)\/?/g)].slice(-bc).map(a=>l(a[1]||"/",n.slice(0,a.index+a[0].length)))})}var dl=50,hr=44,gr=e=>e.map(t=>`path=${encodeURIComponent(t)}`);function Oo({model:e,path:t},n){let o=[...gr([...e.root??[],...t]),`limit=${dl}`];return typeof n=="string"&&o.push(`cursor=${encodeURIComponent(
n)}`),`data/${e.protocol}?${o.join("&")}`}var _r=e=>typeof e=="string"?Ce(e):"hex"in e?`0x${e.hex}`:Ce(e.text);function yc(e,t){return typeof e=="string"&&e.startsWith(t)&&e.slice(t.length)||e}function so({
model:e,page:t,folder:n="",action:o}){let[l,s]=me(null),a=Math.max(0,t.columns.findIndex(({name:y})=>y==="table")),c=(y,b,v)=>b===null?i("span",{class:"muted",children:e.statement?"NULL":"\u2013"}):y.
open&&v===a?i("a",{class:"clipped",href:gt(...mi(e,y.open)),children:_r(b)}):i(wc,{value:b,type:e.statement?"text":t.columns[v].type,onOpen:s}),d=e.statement&&!t.rows[0]?.open,m=t.columns.map(({name:y,
type:b})=>i("span",{class:"clipped",children:[d?Ce(y):cr(y)," ",d&&i("small",{children:b})]})),g=t.messages.join(`
`).replace(/^SELECT \d+$/,""),_=t.rows.map(y=>[...y.cells.map((b,v)=>c(y,v===0?yc(b,n):b,v)),...o?[o(y)]:[]]);return i("div",{class:"rows",children:[m.length>0&&i(Ee,{titles:o?[...m,"Actions"]:m,rows:_,
empty:"Nothing to show here."}),g&&i("pre",{class:"body muted",role:"status",children:Ce(g)}),l&&i(vc,{value:l,onClose:()=>s(null)})]})}function wc({value:e,type:t,onOpen:n}){let o=_r(e);return t==="s\
ize"?i("span",{title:`${o} bytes`,children:Mt(Number(o))}):t==="time"?i(Y,{children:ro(o)}):typeof e=="string"&&o.length<hr&&!o.includes(`
`)?i(Y,{children:o}):i("button",{class:"value",title:"Show the value",onClick:()=>n(e),children:[i("span",{class:"clipped",children:o.length>hr?`${o.slice(0,hr)}\u2026`:o}),typeof e!="string"&&i(Me,{children:[
"hex"in e&&"binary, ",Mt(e.bytes)]})]})}function vc({value:e,onClose:t}){let n=typeof e!="string"&&("text"in e||e.hex.length<2*e.bytes);return i(Do,{title:n?`The beginning of ${Mt(e.bytes)}`:"Value",onClose:t,
children:i("pre",{class:"body",children:_r(e)})})}function io({page:e,cursors:t,onChange:n}){if(!e&&t.length===0)return null;let o=e?.next??null;return i("footer",{children:[i("small",{children:e&&Tt(
e.rows.length,"row")}),(o!==null||t.length>0)&&i("div",{class:"row",children:[i("small",{children:["Page ",t.length+1]}),i("button",{"aria-disabled":t.length===0,onClick:()=>t.length>0&&n(t.slice(0,-1)),
children:"Previous"}),i("button",{"aria-disabled":o===null,onClick:()=>o!==null&&n([...t,o]),children:"Next"})]})]})}var hi=(e,t,n)=>`data/s3/${e}?${gr([t,n]).join("&")}`;function gi({bucket:e,folder:t,onDone:n}){let o=ht(null),l=async()=>{for(let s of o.current.files)await ti(hi("content",e,t+s.name),s)};return i(Fe,
{label:"Upload",kind:"primary",submit:()=>l().finally(n),children:[i("label",{children:["Files",i("input",{ref:o,type:"file",multiple:!0,required:!0})]}),i("small",{children:["A file replaces the obje\
ct with the same name in ",i("code",{children:Ce(`${e}/${t}`)}),"."]})]})}function _i({bucket:e,name:t}){let{run:n,error:o}=cn(),l=async()=>{let{ticket:s}=await Ke(hi("tickets",e,t));Object.assign(document.
createElement("a"),{href:`downloads/${s}`,download:t.split("/").at(-1)}).click()};return i(Y,{children:[i("button",{onClick:()=>n(l),children:"Download"}),i(Xt,{error:o})]})}var Sc=1e3;function bi({title:e,...t}){let[n,o]=me([]),l=n.length===0,s=Oo(t,n.at(-1)),a=Zt(s,(g,_)=>l?yi(t,g,_):qt(s,g),l?Sc:void 0),c=()=>o([a.data?.rows.at(-1)?.cells[0]??"0"]),d=i(Y,{children:[l&&
a.data&&i(Me,{tone:"good",children:"live, newest first"}),i("button",{onClick:l?c:()=>o([]),children:l?"Pause":"Follow"}),i(Fe,{label:"Go to offset",submit:async({offset:g})=>o([g]),children:i("label",
{children:["Offset",i("input",{name:"offset",inputMode:"numeric",pattern:"\\d+",required:!0})]})})]}),m=a.data&&{...a.data,next:a.data.next===n.at(-1)?null:a.data.next};return i(oe,{title:e,tools:d,children:[
i(Le,{loaded:a,children:g=>i(so,{model:t.model,page:g})}),!l&&i(io,{page:m,cursors:n.slice(1),onChange:g=>o([n[0],...g])})]})}async function yi(e,t,n){let o=await qt(Oo(e,n?.next),t);return n&&o.rows.
length===dl?yi(e,t):{...o,rows:[...o.rows.toReversed(),...n?.rows??[]].slice(0,dl)}}var kc=200;function wi({model:e,path:t,onRun:n}){let o=ht(null),[l,s]=me(null),{run:a,isBusy:c,error:d}=cn(),m=async(y,b)=>{let v=performance.now(),P=await Ke(`data/${e.protocol}/statements`,{...y,cursor:b.
at(-1),limit:kc});s({statement:y,cursors:b,page:P,seconds:(performance.now()-v)/1e3})},g=()=>{c||(s(null),a(()=>m({path:t.slice(0,1),text:o.current.value||e.statement},[]).finally(n)))},_=y=>y.key==="\
Enter"&&(y.ctrlKey||y.metaKey)&&g();return i(oe,{title:"Query",tools:t.length>0&&i("small",{class:"clipped",children:["in ",Ce(t[0])]}),children:[i("div",{class:"body",children:[i("textarea",{ref:o,"a\
ria-label":"Statement",rows:3,spellcheck:!1,placeholder:e.statement,onKeyDown:_}),i("div",{class:"row",children:[i("button",{class:"primary","aria-busy":c,onClick:g,children:"Run"}),l&&i(Me,{tone:"goo\
d",children:["done in ",lo(l.seconds)]}),i("small",{children:"Ctrl+Enter runs it too. Each run has its own session."})]}),i(Xt,{error:d})]}),l&&i(so,{model:e,page:l.page}),l&&l.page.columns.length>0&&
i(io,{page:l.page,cursors:l.cursors,onChange:y=>a(()=>m(l.statement,y))})]})}var xc=3e3;function vi(e){let{model:t,path:n}=e,[o,l]=me(0),s=`${gt(...n)} ${o}`,a=i(Si,{...e});return i(Y,{children:[i(Ze,{title:t.title,about:t.about}),t.statement&&i(wi,{...e,onRun:()=>l(c=>c+1)}),
t.name==="topics"&&n.length===2?i(bi,{...e,title:a},s):i(Cc,{...e},s),i(pi,{...e})]})}function Cc(e){let{model:t,path:n}=e,[o,l]=me([]),[s,a]=me(""),c=n.find((v,P)=>P===t.foldersAt)??"",d=s?{model:t,path:[
...n.slice(0,t.foldersAt),c+t.escapePrefix(s)]}:e,m=Je(Oo(d,o.at(-1)),t.protocol==="kafka"?xc:void 0),g=v=>{a(v),l([])},_=t.name==="buckets"&&n.length>0,y=({open:v,cells:P})=>!v&&i(_i,{bucket:n[0],name:P[0]}),
b=i(Y,{children:[t.escapePrefix&&n.length>=t.foldersAt&&i("input",{type:"search","aria-label":"Filter by prefix",placeholder:"Filter by prefix",spellcheck:!1,onInput:v=>g(v.currentTarget.value)}),_&&i(
gi,{bucket:n[0],folder:c,onDone:m.reload}),i("button",{onClick:m.reload,children:"Refresh"})]});return i(oe,{title:i(Si,{...e}),tools:b,children:[i(Le,{loaded:m,children:v=>i(so,{model:t,page:v,folder:c,
action:_?y:void 0})}),i(io,{page:m.data,cursors:o,onChange:l})]})}function Si({model:e,path:t}){return i("span",{class:"crumbs",children:[i("a",{href:gt(e.name),children:e.top}),mr(e,t).map(({title:n,
path:o})=>i("a",{class:"clipped",href:gt(e.name,...o),children:Ce(n)}))]})}var Tc="uplot",Mc="u-hz",Pc="u-vt",Ac="u-title",Lc="u-wrap",Rc="u-under",Ec="u-over",Dc="u-axis",Dn="u-off",Nc="u-select",Oc="u-cursor-x",Fc="u-cursor-y",$c="u-cursor-pt",Bc="u-legend",Ic="u-live",Hc="\
u-inline",zc="u-series",Vc="u-marker",ki="u-label",Uc="u-value",$o="width",Bo="height";var xi="bottom",ao="left",br="right",Or="#000",Ci=Or+"0",yr="mousemove",Ti="mousedown",wr="mouseup",Mi="mouseenter",Pi="mouseleave",Ai="dblclick",Wc="resize",qc="scroll",Li="change",bl="dppxchange",Fr="\
--",go=typeof window<"u",Cr=go?document:null,co=go?window:null,Gc=go?navigator:null,ue,ml;function Tr(){let e=devicePixelRatio;ue!=e&&(ue=e,ml&&Pr(Li,ml,Tr),ml=matchMedia(`(min-resolution: ${ue-.001}d\
ppx) and (max-resolution: ${ue+.001}dppx)`),Nn(Li,ml,Tr),co.dispatchEvent(new CustomEvent(bl)))}function _t(e,t){if(t!=null){let n=e.classList;!n.contains(t)&&n.add(t)}}function Mr(e,t){let n=e.classList;
n.contains(t)&&n.remove(t)}function ve(e,t,n){e.style[t]=n+"px"}function Ot(e,t,n,o){let l=Cr.createElement(e);return t!=null&&_t(l,t),n?.insertBefore(l,o),l}function Pt(e,t){return Ot("div",e,t)}var Ri=new WeakMap;
function Kt(e,t,n,o,l){let s="translate("+t+"px,"+n+"px)",a=Ri.get(e);s!=a&&(e.style.transform=s,Ri.set(e,s),t<0||n<0||t>o||n>l?_t(e,Dn):Mr(e,Dn))}var Ei=new WeakMap;function Di(e,t,n){let o=t+n,l=Ei.
get(e);o!=l&&(Ei.set(e,o),e.style.background=t,e.style.borderColor=n)}var Ni=new WeakMap;function Oi(e,t,n,o){let l=t+""+n,s=Ni.get(e);l!=s&&(Ni.set(e,l),e.style.height=n+"px",e.style.width=t+"px",e.style.
marginLeft=o?-t/2+"px":0,e.style.marginTop=o?-n/2+"px":0)}var $r={passive:!0},jc={...$r,capture:!0};function Nn(e,t,n,o){t.addEventListener(e,n,o?jc:$r)}function Pr(e,t,n,o){t.removeEventListener(e,n,
$r)}go&&Tr();function Ft(e,t,n,o){let l;n=n||0,o=o||t.length-1;let s=o<=2147483647;for(;o-n>1;)l=s?n+o>>1:bt((n+o)/2),t[l]<e?n=l:o=l;return e-t[n]<=t[o]-e?n:o}function ua(e){return(n,o,l)=>{let s=-1,a=-1;
for(let c=o;c<=l;c++)if(e(n[c])){s=c;break}for(let c=l;c>=o;c--)if(e(n[c])){a=c;break}return[s,a]}}var ca=e=>e!=null,fa=e=>e!=null&&e>0,vl=ua(ca),Kc=ua(fa);function Yc(e,t,n,o=0,l=!1){let s=l?Kc:vl,a=l?
fa:ca;[t,n]=s(e,t,n);let c=e[t],d=e[t];if(t>-1)if(o==1)c=e[t],d=e[n];else if(o==-1)c=e[n],d=e[t];else for(let m=t;m<=n;m++){let g=e[m];a(g)&&(g<c?c=g:g>d&&(d=g))}return[c??he,d??-he]}function Sl(e,t,n,o){
let l=Bi(e),s=Bi(t);e==t&&(l==-1?(e*=n,t/=n):(e/=n,t*=n));let a=n==10?en:pa,c=l==1?bt:At,d=s==1?At:bt,m=c(a(Be(e))),g=d(a(Be(t))),_=fo(n,m),y=fo(n,g);return n==10&&(m<0&&(_=ge(_,-m)),g<0&&(y=ge(y,-g))),
o||n==2?(e=_*l,t=y*s):(e=ga(e,_),t=kl(t,y)),[e,t]}function Br(e,t,n,o){let l=Sl(e,t,n,o);return e==0&&(l[0]=0),t==0&&(l[1]=0),l}var Ir=.1,Fi={mode:3,pad:Ir},Ho={pad:0,soft:null,mode:0},Qc={min:Ho,max:Ho};
function yl(e,t,n,o){return xl(n)?$i(e,t,n):(Ho.pad=n,Ho.soft=o?0:null,Ho.mode=o?3:0,$i(e,t,Qc))}function se(e,t){return e??t}function Jc(e,t,n){for(t=se(t,0),n=se(n,e.length-1);t<=n;){if(e[t]!=null)return!0;
t++}return!1}function $i(e,t,n){let o=n.min,l=n.max,s=se(o.pad,0),a=se(l.pad,0),c=se(o.hard,-he),d=se(l.hard,he),m=se(o.soft,he),g=se(l.soft,-he),_=se(o.mode,0),y=se(l.mode,0),b=t-e,v=en(b),P=rt(Be(e),
Be(t)),A=en(P),E=Be(A-v);(b<1e-24||E>10)&&(b=0,(e==0||t==0)&&(b=1e-24,_==2&&m!=he&&(s=0),y==2&&g!=-he&&(a=0)));let S=b||P||1e3,L=en(S),x=fo(10,bt(L)),K=S*(b==0?e==0?.1:1:s),F=ge(ga(e-K,x/10),24),Q=e>=
m&&(_==1||_==3&&F<=m||_==2&&F>=m)?m:he,U=rt(c,F<Q&&e>=Q?Q:$t(Q,F)),Z=S*(b==0?t==0?.1:1:a),V=ge(kl(t+Z,x/10),24),M=t<=g&&(y==1||y==3&&V>=g||y==2&&V<=g)?g:-he,W=$t(d,V>M&&t<=M?M:rt(M,V));return U==W&&U==
0&&(W=100),[U,W]}var Zc=new Intl.NumberFormat(go?Gc.language:"en-US"),Hr=e=>Zc.format(e),yt=Math,_l=yt.PI,Be=yt.abs,bt=yt.floor,$e=yt.round,At=yt.ceil,$t=yt.min,rt=yt.max,fo=yt.pow,Bi=yt.sign,en=yt.log10,
pa=yt.log2,Xc=(e,t=1)=>yt.sinh(e)*t,vr=(e,t=1)=>yt.asinh(e/t),he=1/0;function Ii(e){return(en((e^e>>31)-(e>>31))|0)+1}function Ar(e,t,n){return $t(rt(e,t),n)}function da(e){return typeof e=="function"}
function te(e){return da(e)?e:()=>e}var ef=()=>{},ma=e=>e,ha=(e,t)=>t,tf=e=>null,Hi=e=>!0,zi=(e,t)=>e==t,nf=/\.\d*?(?=9{6,}|0{6,})/gm,On=e=>{if(ba(e)||mn.has(e))return e;let t=`${e}`,n=t.match(nf);if(n==
null)return e;let o=n[0].length-1;if(t.indexOf("e-")!=-1){let[l,s]=t.split("e");return+`${On(l)}e${s}`}return ge(e,o)};function Rn(e,t){return On(ge(On(e/t))*t)}function kl(e,t){return On(At(On(e/t))*
t)}function ga(e,t){return On(bt(On(e/t))*t)}function ge(e,t=0){if(ba(e))return e;let n=10**t,o=e*n*(1+Number.EPSILON);return $e(o)/n}var mn=new Map;function _a(e){return((""+e).split(".")[1]||"").length}
function Vo(e,t,n,o){let l=[],s=o.map(_a);for(let a=t;a<n;a++){let c=Be(a),d=ge(fo(e,a),c);for(let m=0;m<o.length;m++){let g=e==10?+`${o[m]}e${a}`:o[m]*d,_=(a>=0?0:c)+(a>=s[m]?0:s[m]),y=e==10?g:ge(g,_);
l.push(y),mn.set(y,_)}}return l}var zo={},zr=[],po=[null,null],dn=Array.isArray,ba=Number.isInteger,of=e=>e===void 0;function Vi(e){return typeof e=="string"}function xl(e){let t=!1;if(e!=null){let n=e.
constructor;t=n==null||n==Object}return t}function lf(e){return e!=null&&typeof e=="object"}var rf=Object.getPrototypeOf(Uint8Array),ya="__proto__";function mo(e,t=xl){let n;if(dn(e)){let o=e.find(l=>l!=
null);if(dn(o)||t(o)){n=Array(e.length);for(let l=0;l<e.length;l++)n[l]=mo(e[l],t)}else n=e.slice()}else if(e instanceof rf)n=e.slice();else if(t(e)){n={};for(let o in e)o!=ya&&(n[o]=mo(e[o],t))}else n=
e;return n}function De(e){let t=arguments;for(let n=1;n<t.length;n++){let o=t[n];for(let l in o)l!=ya&&(xl(e[l])?De(e[l],mo(o[l])):e[l]=mo(o[l]))}return e}var sf=0,af=1,uf=2;function cf(e,t,n){for(let o=0,
l,s=-1;o<t.length;o++){let a=t[o];if(a>s){for(l=a-1;l>=0&&e[l]==null;)e[l--]=null;for(l=a+1;l<n&&e[l]==null;)e[s=l++]=null}}}function ff(e,t){if(mf(e)){let a=e[0].slice();for(let c=1;c<e.length;c++)a.
push(...e[c].slice(1));return hf(a[0])||(a=df(a)),a}let n=new Set;for(let a=0;a<e.length;a++){let d=e[a][0],m=d.length;for(let g=0;g<m;g++)n.add(d[g])}let o=[Array.from(n).sort((a,c)=>a-c)],l=o[0].length,
s=new Map;for(let a=0;a<l;a++)s.set(o[0][a],a);for(let a=0;a<e.length;a++){let c=e[a],d=c[0];for(let m=1;m<c.length;m++){let g=c[m],_=Array(l).fill(void 0),y=t?t[a][m]:af,b=[];for(let v=0;v<g.length;v++){
let P=g[v],A=s.get(d[v]);P===null?y!=sf&&(_[A]=P,y==uf&&b.push(A)):_[A]=P}cf(_,b,l),o.push(_)}}return o}var pf=typeof queueMicrotask>"u"?e=>Promise.resolve().then(e):queueMicrotask;function df(e){let t=e[0],
n=t.length,o=Array(n);for(let s=0;s<o.length;s++)o[s]=s;o.sort((s,a)=>t[s]-t[a]);let l=[];for(let s=0;s<e.length;s++){let a=e[s],c=Array(n);for(let d=0;d<n;d++)c[d]=a[o[d]];l.push(c)}return l}function mf(e){
let t=e[0][0],n=t.length;for(let o=1;o<e.length;o++){let l=e[o][0];if(l.length!=n)return!1;if(l!=t){for(let s=0;s<n;s++)if(l[s]!=t[s])return!1}}return!0}function hf(e,t=100){let n=e.length;if(n<=1)return!0;
let o=0,l=n-1;for(;o<=l&&e[o]==null;)o++;for(;l>=o&&e[l]==null;)l--;if(l<=o)return!0;let s=rt(1,bt((l-o+1)/t));for(let a=e[o],c=o+s;c<=l;c+=s){let d=e[c];if(d!=null){if(d<=a)return!1;a=d}}return!0}var wa=[
"January","February","March","April","May","June","July","August","September","October","November","December"],va=["Sunday","Monday","Tuesday","Wednesday","Thursday","Friday","Saturday"];function Sa(e){
return e.slice(0,3)}var gf=va.map(Sa),_f=wa.map(Sa),bf={MMMM:wa,MMM:_f,WWWW:va,WWW:gf};function Fo(e){return(e<10?"0":"")+e}function yf(e){return(e<10?"00":e<100?"0":"")+e}var wf={YYYY:e=>e.getFullYear(),
YY:e=>(e.getFullYear()+"").slice(2),MMMM:(e,t)=>t.MMMM[e.getMonth()],MMM:(e,t)=>t.MMM[e.getMonth()],MM:e=>Fo(e.getMonth()+1),M:e=>e.getMonth()+1,DD:e=>Fo(e.getDate()),D:e=>e.getDate(),WWWW:(e,t)=>t.WWWW[e.
getDay()],WWW:(e,t)=>t.WWW[e.getDay()],HH:e=>Fo(e.getHours()),H:e=>e.getHours(),h:e=>{let t=e.getHours();return t==0?12:t>12?t-12:t},AA:e=>e.getHours()>=12?"PM":"AM",aa:e=>e.getHours()>=12?"pm":"am",a:e=>e.
getHours()>=12?"p":"a",mm:e=>Fo(e.getMinutes()),m:e=>e.getMinutes(),ss:e=>Fo(e.getSeconds()),s:e=>e.getSeconds(),fff:e=>yf(e.getMilliseconds())};function Vr(e,t){t=t||bf;let n=[],o=/\{([a-z]+)\}|[^{]+/gi,
l;for(;l=o.exec(e);)n.push(l[0][0]=="{"?wf[l[1]]:l[0]);return s=>{let a="";for(let c=0;c<n.length;c++)a+=typeof n[c]=="string"?n[c]:n[c](s,t);return a}}var vf=new Intl.DateTimeFormat().resolvedOptions().
timeZone;function Sf(e,t){let n;return t=="UTC"||t=="Etc/UTC"?n=new Date(+e+e.getTimezoneOffset()*6e4):t==vf?n=e:(n=new Date(e.toLocaleString("en-US",{timeZone:t})),n.setMilliseconds(e.getMilliseconds())),
n}var ka=e=>e%1==0,wl=[1,2,2.5,5],kf=Vo(10,-32,0,wl),xa=Vo(10,0,32,wl),xf=xa.filter(ka),En=kf.concat(xa),Ur=`
`,Ca="{YYYY}",Ui=Ur+Ca,Ta="{M}/{D}",Io=Ur+Ta,hl=Io+"/{YY}",Ma="{aa}",Cf="{h}:{mm}",uo=Cf+Ma,Wi=Ur+uo,qi=":{ss}",fe=null;function Pa(e){let t=e*1e3,n=t*60,o=n*60,l=o*24,s=l*30,a=l*365,d=(e==1?Vo(10,0,3,
wl).filter(ka):Vo(10,-3,0,wl)).concat([t,t*5,t*10,t*15,t*30,n,n*5,n*10,n*15,n*30,o,o*2,o*3,o*4,o*6,o*8,o*12,l,l*2,l*3,l*4,l*5,l*6,l*7,l*8,l*9,l*10,l*15,s,s*2,s*3,s*4,s*6,a,a*2,a*5,a*10,a*25,a*50,a*100]),
m=[[a,Ca,fe,fe,fe,fe,fe,fe,1],[l*28,"{MMM}",Ui,fe,fe,fe,fe,fe,1],[l,Ta,Ui,fe,fe,fe,fe,fe,1],[o,"{h}"+Ma,hl,fe,Io,fe,fe,fe,1],[n,uo,hl,fe,Io,fe,fe,fe,1],[t,qi,hl+" "+uo,fe,Io+" "+uo,fe,Wi,fe,1],[e,qi+"\
.{fff}",hl+" "+uo,fe,Io+" "+uo,fe,Wi,fe,1]];function g(_){return(y,b,v,P,A,E)=>{let S=[],L=A>=a,x=A>=s&&A<a,K=_(v),F=ge(K*e,3),Q=Sr(K.getFullYear(),L?0:K.getMonth(),x||L?1:K.getDate()),U=ge(Q*e,3);if(x||
L){let Z=x?A/s:0,V=L?A/a:0,M=F==U?F:ge(Sr(Q.getFullYear()+V,Q.getMonth()+Z,1)*e,3),W=new Date($e(M/e)),D=W.getFullYear(),G=W.getMonth();for(let z=0;M<=P;z++){let ne=Sr(D+V*z,G+Z*z,1),H=ne-_(ge(ne*e,3));
M=ge((+ne+H)*e,3),M<=P&&S.push(M)}}else{let Z=A>=l?l:A,V=bt(v)-bt(F),M=U+V+kl(F-U,Z);S.push(M);let W=_(M),D=W.getHours()+W.getMinutes()/n+W.getSeconds()/o,G=A/o,z=y.axes[b]._space,ne=E/z;for(;M=ge(M+A,
e==1?0:3),!(M>P);)if(G>1){let H=bt(ge(D+G,6))%24,le=_(M).getHours()-H;le>1&&(le=-1),M-=le*o,D=(D+G)%24;let pe=S[S.length-1];ge((M-pe)/A,3)*ne>=.7&&S.push(M)}else S.push(M)}return S}}return[d,m,g]}var[
Tf,Mf,Pf]=Pa(1),[Af,Lf,Rf]=Pa(.001);Vo(2,-53,53,[1]);function Gi(e,t){return e.map(n=>n.map((o,l)=>l==0||l==8||o==null?o:t(l==1||n[8]==0?o:n[1]+o)))}function ji(e,t){return(n,o,l,s,a)=>{let c=t.find(v=>a>=
v[0])||t[t.length-1],d,m,g,_,y,b;return o.map(v=>{let P=e(v),A=P.getFullYear(),E=P.getMonth(),S=P.getDate(),L=P.getHours(),x=P.getMinutes(),K=P.getSeconds(),F=A!=d&&c[2]||E!=m&&c[3]||S!=g&&c[4]||L!=_&&
c[5]||x!=y&&c[6]||K!=b&&c[7]||c[1];return d=A,m=E,g=S,_=L,y=x,b=K,F(P)})}}function Ef(e,t){let n=Vr(t);return(o,l,s,a,c)=>l.map(d=>n(e(d)))}function Sr(e,t,n){return new Date(e,t,n)}function Ki(e,t){return t(
e)}var Df="{YYYY}-{MM}-{DD} {h}:{mm}{aa}";function Yi(e,t){return(n,o,l,s)=>s==null?Fr:t(e(o))}function Nf(e,t){let n=e.series[t];return n.width?n.stroke(e,t):n.points.width?n.points.stroke(e,t):null}
function Of(e,t){return e.series[t].fill(e,t)}var Ff={show:!0,live:!0,isolate:!1,mount:ef,markers:{show:!0,width:2,stroke:Nf,fill:Of,dash:"solid"},idx:null,idxs:null,values:[]};function $f(e,t){let n=e.
cursor.points,o=Pt(),l=n.size(e,t);ve(o,$o,l),ve(o,Bo,l);let s=l/-2;ve(o,"marginLeft",s),ve(o,"marginTop",s);let a=n.width(e,t,l);return a&&ve(o,"borderWidth",a),o}function Bf(e,t){let n=e.series[t].points;
return n._fill||n._stroke}function If(e,t){let n=e.series[t].points;return n._stroke||n._fill}function Hf(e,t){return e.series[t].points.size}var kr=[0,0];function zf(e,t,n){return kr[0]=t,kr[1]=n,kr}
function gl(e,t,n,o=!0){return l=>{l.button==0&&(!o||l.target==t)&&n(l)}}function xr(e,t,n,o=!0){return l=>{(!o||l.target==t)&&n(l)}}var Vf={show:!0,x:!0,y:!0,lock:!1,move:zf,points:{one:!1,show:$f,size:Hf,
width:0,stroke:If,fill:Bf},bind:{mousedown:gl,mouseup:gl,click:gl,dblclick:gl,mousemove:xr,mouseleave:xr,mouseenter:xr},drag:{setScale:!0,x:!0,y:!1,dist:0,uni:null,click:(e,t)=>{t.stopPropagation(),t.
stopImmediatePropagation()},_x:!1,_y:!1},focus:{dist:(e,t,n,o,l)=>o-l,prox:-1,bias:0},hover:{skip:[void 0],prox:null,bias:0},left:-10,top:-10,idx:null,dataIdx:null,idxs:null,event:null},Aa={show:!0,stroke:"\
rgba(0,0,0,0.07)",width:2},Wr=De({},Aa,{filter:ha}),La=De({},Wr,{size:10}),Ra=De({},Aa,{show:!1}),qr='12px system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", Arial, "Noto Sans", sans-seri\
f, "Apple Color Emoji", "Segoe UI Emoji", "Segoe UI Symbol", "Noto Color Emoji"',Ea="bold "+qr,Da=1.5,Qi={show:!0,scale:"x",stroke:Or,space:50,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:Ea,
side:2,grid:Wr,ticks:La,border:Ra,font:qr,lineGap:Da,rotate:0},Uf="Value",Wf="Time",Ji={show:!0,scale:"x",auto:!1,sorted:1,min:he,max:-he,idxs:[]};function qf(e,t,n,o,l){return t.map(s=>s==null?"":Hr(
s))}function Gf(e,t,n,o,l,s,a){let c=[],d=mn.get(l)||0;n=a?n:ge(kl(n,l),d);for(let m=n;m<=o;m=ge(m+l,d))c.push(Object.is(m,-0)?0:m);return c}function Lr(e,t,n,o,l,s,a){let c=[],d=e.scales[e.axes[t].scale].
log,m=d==10?en:pa,g=bt(m(n));l=fo(d,g),d==10&&(l=En[Ft(l,En)]);let _=n,y=l*d;d==10&&(y=En[Ft(y,En)]);do c.push(_),_=_+l,d==10&&!mn.has(_)&&(_=ge(_,mn.get(l))),_>=y&&(l=_,y=l*d,d==10&&(y=En[Ft(y,En)]));while(_<=
o);return c}function jf(e,t,n,o,l,s,a){let d=e.scales[e.axes[t].scale].asinh,m=o>d?Lr(e,t,rt(d,n),o,l):[d],g=o>=0&&n<=0?[0]:[];return(n<-d?Lr(e,t,rt(d,-o),-n,l):[d]).reverse().map(y=>-y).concat(g,m)}var Na=/./,
Kf=/[12357]/,Yf=/[125]/,Zi=/1/,Rr=(e,t,n,o)=>e.map((l,s)=>t==4&&l==0||s%o==0&&n.test(l.toExponential()[l<0?1:0])?l:null);function Qf(e,t,n,o,l){let s=e.axes[n],a=s.scale,c=e.scales[a],d=e.valToPos,m=s.
_space,g=d(10,a),_=d(9,a)-g>=m?Na:d(7,a)-g>=m?Kf:d(5,a)-g>=m?Yf:Zi;if(_==Zi){let y=Be(d(1,a)-g);if(y<m)return Rr(t.slice().reverse(),c.distr,_,At(m/y)).reverse()}return Rr(t,c.distr,_,1)}function Jf(e,t,n,o,l){
let s=e.axes[n],a=s.scale,c=s._space,d=e.valToPos,m=Be(d(1,a)-d(2,a));return m<c?Rr(t.slice().reverse(),3,Na,At(c/m)).reverse():t}function Zf(e,t,n,o){return o==null?Fr:t==null?"":Hr(t)}var Xi={show:!0,
scale:"y",stroke:Or,space:30,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:Ea,side:3,grid:Wr,ticks:La,border:Ra,font:qr,lineGap:Da,rotate:0};function Xf(e,t){let n=3+(e||1)*2;return ge(n*t,
3)}function ep(e,t){let{scale:n,idxs:o}=e.series[0],l=e._data[0],s=e.valToPos(l[o[0]],n,!0),a=e.valToPos(l[o[1]],n,!0),c=Be(a-s),d=e.series[t],m=c/(d.points.space*ue);return o[1]-o[0]<=m}var ea={scale:null,
auto:!0,sorted:0,min:he,max:-he},Oa=(e,t,n,o,l)=>l,ta={show:!0,auto:!0,sorted:0,gaps:Oa,alpha:1,facets:[De({},ea,{scale:"x"}),De({},ea,{scale:"y"})]},na={scale:"y",auto:!0,sorted:0,show:!0,spanGaps:!1,
gaps:Oa,alpha:1,points:{show:ep,filter:null},values:null,min:he,max:-he,idxs:[],path:null,clip:null};function tp(e,t,n,o,l){return n/10}var Fa={time:!0,auto:!0,distr:1,log:10,asinh:1,min:null,max:null,
dir:1,ori:0},np=De({},Fa,{time:!1,ori:1}),oa={};function $a(e,t){let n=oa[e];return n||(n={key:e,plots:[],sub(o){n.plots.push(o)},unsub(o){n.plots=n.plots.filter(l=>l!=o)},pub(o,l,s,a,c,d,m){for(let g=0;g<
n.plots.length;g++)n.plots[g]!=l&&n.plots[g].pub(o,l,s,a,c,d,m)}},e!=null&&(oa[e]=n)),n}var ho=1,Er=2;function Fn(e,t,n){let o=e.mode,l=e.series[t],s=o==2?e._data[t]:e._data,a=e.scales,c=e.bbox,d=s[0],
m=o==2?s[1]:s[t],g=o==2?a[l.facets[0].scale]:a[e.series[0].scale],_=o==2?a[l.facets[1].scale]:a[l.scale],y=c.left,b=c.top,v=c.width,P=c.height,A=e.valToPosH,E=e.valToPosV;return g.ori==0?n(l,d,m,g,_,A,
E,y,b,v,P,Tl,_o,Pl,Ia,za):n(l,d,m,g,_,E,A,b,y,P,v,Ml,bo,Kr,Ha,Va)}function Gr(e,t){let n=0,o=0,l=se(e.bands,zr);for(let s=0;s<l.length;s++){let a=l[s];a.series[0]==t?n=a.dir:a.series[1]==t&&(a.dir==1?
o|=1:o|=2)}return[n,o==1?-1:o==2?1:o==3?2:0]}function op(e,t,n,o,l){let s=e.mode,a=e.series[t],c=s==2?a.facets[1].scale:a.scale,d=e.scales[c];return l==-1?d.min:l==1?d.max:d.distr==3?d.dir==1?d.min:d.
max:0}function tn(e,t,n,o,l,s){return Fn(e,t,(a,c,d,m,g,_,y,b,v,P,A)=>{let E=a.pxRound,S=m.dir*(m.ori==0?1:-1),L=m.ori==0?_o:bo,x,K;S==1?(x=n,K=o):(x=o,K=n);let F=E(_(c[x],m,P,b)),Q=E(y(d[x],g,A,v)),U=E(
_(c[K],m,P,b)),Z=E(y(s==1?g.max:g.min,g,A,v)),V=new Path2D(l);return L(V,U,Z),L(V,F,Z),L(V,F,Q),V})}function Cl(e,t,n,o,l,s){let a=null;if(e.length>0){a=new Path2D;let c=t==0?Pl:Kr,d=n;for(let _=0;_<e.
length;_++){let y=e[_];if(y[1]>y[0]){let b=y[0]-d;b>0&&c(a,d,o,b,o+s),d=y[1]}}let m=n+l-d,g=10;m>0&&c(a,d,o-g/2,m,o+s+g)}return a}function lp(e,t,n){let o=e[e.length-1];o&&o[0]==t?o[1]=n:e.push([t,n])}
function jr(e,t,n,o,l,s,a){let c=[],d=e.length;for(let m=l==1?n:o;m>=n&&m<=o;m+=l)if(t[m]===null){let _=m,y=m;if(l==1)for(;++m<=o&&t[m]===null;)y=m;else for(;--m>=n&&t[m]===null;)y=m;let b=s(e[_]),v=y==
_?b:s(e[y]),P=_-l;b=a<=0&&P>=0&&P<d?s(e[P]):b;let E=y+l;v=a>=0&&E>=0&&E<d?s(e[E]):v,v>=b&&c.push([b,v])}return c}function la(e){return e==0?ma:e==1?$e:t=>Rn(t,e)}function Ba(e){let t=e==0?Tl:Ml,n=e==0?
(l,s,a,c,d,m)=>{l.arcTo(s,a,c,d,m)}:(l,s,a,c,d,m)=>{l.arcTo(a,s,d,c,m)},o=e==0?(l,s,a,c,d)=>{l.rect(s,a,c,d)}:(l,s,a,c,d)=>{l.rect(a,s,d,c)};return(l,s,a,c,d,m=0,g=0)=>{m==0&&g==0?o(l,s,a,c,d):(m=$t(m,
c/2,d/2),g=$t(g,c/2,d/2),t(l,s+m,a),n(l,s+c,a,s+c,a+d,m),n(l,s+c,a+d,s,a+d,g),n(l,s,a+d,s,a,g),n(l,s,a,s+c,a,m),l.closePath())}}var Tl=(e,t,n)=>{e.moveTo(t,n)},Ml=(e,t,n)=>{e.moveTo(n,t)},_o=(e,t,n)=>{
e.lineTo(t,n)},bo=(e,t,n)=>{e.lineTo(n,t)},Pl=Ba(0),Kr=Ba(1),Ia=(e,t,n,o,l,s)=>{e.arc(t,n,o,l,s)},Ha=(e,t,n,o,l,s)=>{e.arc(n,t,o,l,s)},za=(e,t,n,o,l,s,a)=>{e.bezierCurveTo(t,n,o,l,s,a)},Va=(e,t,n,o,l,s,a)=>{
e.bezierCurveTo(n,t,l,o,a,s)};function Ua(e){return(t,n,o,l,s)=>Fn(t,n,(a,c,d,m,g,_,y,b,v,P,A)=>{let{pxRound:E,points:S}=a,L,x;m.ori==0?(L=Tl,x=Ia):(L=Ml,x=Ha);let K=ge(S.width*ue,3),F=(S.size-S.width)/
2*ue,Q=ge(F*2,3),U=new Path2D,Z=new Path2D,{left:V,top:M,width:W,height:D}=t.bbox;Pl(Z,V-Q,M-Q,W+Q*2,D+Q*2);let G=z=>{if(d[z]!=null){let ne=E(_(c[z],m,P,b)),H=E(y(d[z],g,A,v));L(U,ne+F,H),x(U,ne,H,F,0,
_l*2)}};if(s)s.forEach(G);else for(let z=o;z<=l;z++)G(z);return{stroke:K>0?U:null,fill:U,clip:Z,flags:ho|Er}})}function Wa(e){return(t,n,o,l,s,a)=>{o!=l&&(s!=o&&a!=o&&e(t,n,o),s!=l&&a!=l&&e(t,n,l),e(t,
n,a))}}var rp=Wa(_o),sp=Wa(bo);function qa(e){let t=se(e?.alignGaps,0);return(n,o,l,s)=>Fn(n,o,(a,c,d,m,g,_,y,b,v,P,A)=>{[l,s]=vl(d,l,s);let E=a.pxRound,S=D=>E(_(D,m,P,b)),L=D=>E(y(D,g,A,v)),x,K;m.ori==
0?(x=_o,K=rp):(x=bo,K=sp);let F=m.dir*(m.ori==0?1:-1),Q={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:ho},U=Q.stroke,Z=!1;if(s-l>=P*4){let D=B=>n.posToVal(B,m.key,!0),G=null,z=null,
ne,H,st,Se=S(c[F==1?l:s]),le=S(c[l]),pe=S(c[s]),X=D(F==1?le+1:pe-1);for(let B=F==1?l:s;B>=l&&B<=s;B+=F){let Ne=c[B],ke=(F==1?Ne<X:Ne>X)?Se:S(Ne),ce=d[B];ke==Se?ce!=null?(H=ce,G==null?(x(U,ke,L(H)),ne=
G=z=H):H<G?G=H:H>z&&(z=H)):ce===null&&(Z=!0):(G!=null&&K(U,Se,L(G),L(z),L(ne),L(H)),ce!=null?(H=ce,x(U,ke,L(H)),G=z=ne=H):(G=z=null,ce===null&&(Z=!0)),Se=ke,X=D(Se+F))}G!=null&&G!=z&&st!=Se&&K(U,Se,L(
G),L(z),L(ne),L(H))}else for(let D=F==1?l:s;D>=l&&D<=s;D+=F){let G=d[D];G===null?Z=!0:G!=null&&x(U,S(c[D]),L(G))}let[M,W]=Gr(n,o);if(a.fill!=null||M!=0){let D=Q.fill=new Path2D(U),G=a.fillTo(n,o,a.min,
a.max,M),z=L(G),ne=S(c[l]),H=S(c[s]);F==-1&&([H,ne]=[ne,H]),x(D,H,z),x(D,ne,z)}if(!a.spanGaps){let D=[];Z&&D.push(...jr(c,d,l,s,F,S,t)),Q.gaps=D=a.gaps(n,o,l,s,D),Q.clip=Cl(D,m.ori,b,v,P,A)}return W!=
0&&(Q.band=W==2?[tn(n,o,l,s,U,-1),tn(n,o,l,s,U,1)]:tn(n,o,l,s,U,W)),Q})}function ip(e){let t=se(e.align,1),n=se(e.ascDesc,!1),o=se(e.alignGaps,0),l=se(e.extend,!1);return(s,a,c,d)=>Fn(s,a,(m,g,_,y,b,v,P,A,E,S,L)=>{
[c,d]=vl(_,c,d);let x=m.pxRound,{left:K,width:F}=s.bbox,Q=le=>x(v(le,y,S,A)),U=le=>x(P(le,b,L,E)),Z=y.ori==0?_o:bo,V={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:ho},M=V.stroke,W=y.
dir*(y.ori==0?1:-1),D=U(_[W==1?c:d]),G=Q(g[W==1?c:d]),z=G,ne=G;l&&t==-1&&(ne=K,Z(M,ne,D)),Z(M,G,D);for(let le=W==1?c:d;le>=c&&le<=d;le+=W){let pe=_[le];if(pe==null)continue;let X=Q(g[le]),B=U(pe);t==1?
Z(M,X,D):Z(M,z,B),Z(M,X,B),D=B,z=X}let H=z;l&&t==1&&(H=K+F,Z(M,H,D));let[st,Se]=Gr(s,a);if(m.fill!=null||st!=0){let le=V.fill=new Path2D(M),pe=m.fillTo(s,a,m.min,m.max,st),X=U(pe);Z(le,H,X),Z(le,ne,X)}
if(!m.spanGaps){let le=[];le.push(...jr(g,_,c,d,W,Q,o));let pe=m.width*ue/2,X=n||t==1?pe:-pe,B=n||t==-1?-pe:pe;le.forEach(Ne=>{Ne[0]+=X,Ne[1]+=B}),V.gaps=le=m.gaps(s,a,c,d,le),V.clip=Cl(le,y.ori,A,E,S,
L)}return Se!=0&&(V.band=Se==2?[tn(s,a,c,d,M,-1),tn(s,a,c,d,M,1)]:tn(s,a,c,d,M,Se)),V})}function ra(e,t,n,o,l,s,a=he){if(e.length>1){let c=null;for(let d=0,m=1/0;d<e.length;d++)if(t[d]!==void 0){if(c!=
null){let g=Be(e[d]-e[c]);g<m&&(m=g,a=Be(n(e[d],o,l,s)-n(e[c],o,l,s)))}c=d}}return a}function ap(e){e=e||zo;let t=se(e.size,[.6,he,1]),n=e.align||0,o=e.gap||0,l=e.radius;l=l==null?[0,0]:typeof l=="num\
ber"?[l,0]:l;let s=te(l),a=1-t[0],c=se(t[1],he),d=se(t[2],1),m=se(e.disp,zo),g=se(e.each,b=>{}),{fill:_,stroke:y}=m;return(b,v,P,A)=>Fn(b,v,(E,S,L,x,K,F,Q,U,Z,V,M)=>{let W=E.pxRound,D=n,G=o*ue,z=c*ue,
ne=d*ue,H,st;x.ori==0?[H,st]=s(b,v):[st,H]=s(b,v);let Se=x.dir*(x.ori==0?1:-1),le=x.ori==0?Pl:Kr,pe=x.ori==0?g:(O,_e,Oe,Hn,_n,It,bn)=>{g(O,_e,Oe,_n,Hn,bn,It)},X=se(b.bands,zr).find(O=>O.series[0]==v),
B=X!=null?X.dir:0,Ne=E.fillTo(b,v,E.min,E.max,B),Xe=W(Q(Ne,K,M,Z)),ke,ce,Lt,ct=V,Te=W(E.width*ue),Bt=!1,Yt=null,wt=null,nn=null,$n=null;_!=null&&(Te==0||y!=null)&&(Bt=!0,Yt=_.values(b,v,P,A),wt=new Map,
new Set(Yt).forEach(O=>{O!=null&&wt.set(O,new Path2D)}),Te>0&&(nn=y.values(b,v,P,A),$n=new Map,new Set(nn).forEach(O=>{O!=null&&$n.set(O,new Path2D)})));let{x0:Bn,size:yo}=m;if(Bn!=null&&yo!=null){D=1,
S=Bn.values(b,v,P,A),Bn.unit==2&&(S=S.map(Oe=>b.posToVal(U+Oe*V,x.key,!0)));let O=yo.values(b,v,P,A);yo.unit==2?ce=O[0]*V:ce=F(O[0],x,V,U)-F(0,x,V,U),ct=ra(S,L,F,x,V,U,ct),Lt=ct-ce+G}else ct=ra(S,L,F,
x,V,U,ct),Lt=ct*a+G,ce=ct-Lt;Lt<1&&(Lt=0),Te>=ce/2&&(Te=0),Lt<5&&(W=ma);let Uo=Lt>0,hn=ct-Lt-(Uo?Te:0);ce=W(Ar(hn,ne,z)),ke=(D==0?ce/2:D==Se?0:ce)-D*Se*((D==0?G/2:0)+(Uo?Te/2:0));let et={stroke:null,fill:null,
clip:null,band:null,gaps:null,flags:0},In=Bt?null:new Path2D,Qt=null;if(X!=null)Qt=b.data[X.series[1]];else{let{y0:O,y1:_e}=m;O!=null&&_e!=null&&(L=_e.values(b,v,P,A),Qt=O.values(b,v,P,A))}let gn=H*ce,
J=st*ce;for(let O=Se==1?P:A;O>=P&&O<=A;O+=Se){let _e=L[O];if(_e==null)continue;if(Qt!=null){let it=Qt[O]??0;if(_e-it==0)continue;Xe=Q(it,K,M,Z)}let Oe=x.distr!=2||m!=null?S[O]:O,Hn=F(Oe,x,V,U),_n=Q(se(
_e,Ne),K,M,Z),It=W(Hn-ke),bn=W(rt(_n,Xe)),ft=W($t(_n,Xe)),vt=bn-ft;if(_e!=null){let it=_e<0?J:gn,Rt=_e<0?gn:J;Bt?(Te>0&&nn[O]!=null&&le($n.get(nn[O]),It,ft+bt(Te/2),ce,rt(0,vt-Te),it,Rt),Yt[O]!=null&&
le(wt.get(Yt[O]),It,ft+bt(Te/2),ce,rt(0,vt-Te),it,Rt)):le(In,It,ft+bt(Te/2),ce,rt(0,vt-Te),it,Rt),pe(b,v,O,It-Te/2,ft,ce+Te,vt)}}return Te>0?et.stroke=Bt?$n:In:Bt||(et._fill=E.width==0?E._fill:E._stroke??
E._fill,et.width=0),et.fill=Bt?wt:In,et})}function up(e,t){let n=se(t?.alignGaps,0);return(o,l,s,a)=>Fn(o,l,(c,d,m,g,_,y,b,v,P,A,E)=>{[s,a]=vl(m,s,a);let S=c.pxRound,L=H=>S(y(H,g,A,v)),x=H=>S(b(H,_,E,
P)),K,F,Q;g.ori==0?(K=Tl,Q=_o,F=za):(K=Ml,Q=bo,F=Va);let U=g.dir*(g.ori==0?1:-1),Z=L(d[U==1?s:a]),V=Z,M=[],W=[];for(let H=U==1?s:a;H>=s&&H<=a;H+=U)if(m[H]!=null){let Se=d[H],le=L(Se);M.push(V=le),W.push(
x(m[H]))}let D={stroke:e(M,W,K,Q,F,S),fill:null,clip:null,band:null,gaps:null,flags:ho},G=D.stroke,[z,ne]=Gr(o,l);if(c.fill!=null||z!=0){let H=D.fill=new Path2D(G),st=c.fillTo(o,l,c.min,c.max,z),Se=x(
st);Q(H,V,Se),Q(H,Z,Se)}if(!c.spanGaps){let H=[];H.push(...jr(d,m,s,a,U,L,n)),D.gaps=H=c.gaps(o,l,s,a,H),D.clip=Cl(H,g.ori,v,P,A,E)}return ne!=0&&(D.band=ne==2?[tn(o,l,s,a,G,-1),tn(o,l,s,a,G,1)]:tn(o,
l,s,a,G,ne)),D})}function cp(e){return up(fp,e)}function fp(e,t,n,o,l,s){let a=e.length;if(a<2)return null;let c=new Path2D;if(n(c,e[0],t[0]),a==2)o(c,e[1],t[1]);else{let d=Array(a),m=Array(a-1),g=Array(
a-1),_=Array(a-1);for(let y=0;y<a-1;y++)g[y]=t[y+1]-t[y],_[y]=e[y+1]-e[y],m[y]=g[y]/_[y];d[0]=m[0];for(let y=1;y<a-1;y++)m[y]===0||m[y-1]===0||m[y-1]>0!=m[y]>0?d[y]=0:(d[y]=3*(_[y-1]+_[y])/((2*_[y]+_[y-
1])/m[y-1]+(_[y]+2*_[y-1])/m[y]),isFinite(d[y])||(d[y]=0));d[a-1]=m[a-2];for(let y=0;y<a-1;y++)l(c,e[y]+_[y]/3,t[y]+d[y]*_[y]/3,e[y+1]-_[y]/3,t[y+1]-d[y+1]*_[y]/3,e[y+1],t[y+1])}return c}var Dr=new Set;
function sa(){for(let e of Dr)e.syncRect(!0)}go&&(Nn(Wc,co,sa),Nn(qc,co,sa,!0),Nn(bl,co,()=>{Ye.pxRatio=ue}));var pp=qa(),dp=Ua();function ia(e,t,n,o){return(o?[e[0],e[1]].concat(e.slice(2)):[e[0]].concat(
e.slice(1))).map((s,a)=>Nr(s,a,t,n))}function mp(e,t){return e.map((n,o)=>o==0?{}:De({},t,n))}function Nr(e,t,n,o){return De({},t==0?n:o,e)}function Ga(e,t,n){return t==null?po:[t,n]}var hp=Ga;function gp(e,t,n){
return t==null?po:yl(t,n,Ir,!0)}function ja(e,t,n,o){return t==null?po:Sl(t,n,e.scales[o].log,!1)}var _p=ja;function Ka(e,t,n,o){return t==null?po:Br(t,n,e.scales[o].log,!1)}var bp=Ka;function yp(e,t,n,o,l){
let s=rt(Ii(e),Ii(t)),a=t-e,c=Ft(l/o*a,n);do{let d=n[c],m=o*d/a;if(m>=l&&s+(d<5?mn.get(d):0)<=17)return[d,m]}while(++c<n.length);return[0,0]}function aa(e){let t,n;return e=e.replace(/(\d+)px/,(o,l)=>(t=
$e((n=+l)*ue))+"px"),[e,t,n]}function wp(e){e.show&&[e.font,e.labelFont].forEach(t=>{let n=ge(t[2]*ue,1);t[0]=t[0].replace(/[0-9.]+px/,n+"px"),t[1]=n})}function Ye(e,t,n){let o={mode:se(e.mode,1)},l=o.
mode;function s(r,u,f,p){let h=u.valToPct(r);return p+f*(u.dir==-1?1-h:h)}function a(r,u,f,p){let h=u.valToPct(r);return p+f*(u.dir==-1?h:1-h)}function c(r,u,f,p){return u.ori==0?s(r,u,f,p):a(r,u,f,p)}
o.valToPosH=s,o.valToPosV=a;let d=!1;o.status=0;let m=o.root=Pt(Tc);if(e.id!=null&&(m.id=e.id),_t(m,e.class),e.title){let r=Pt(Ac,m);r.textContent=e.title}let g=Ot("canvas"),_=o.ctx=g.getContext("2d"),
y=Pt(Lc,m);Nn("click",y,r=>{r.target===v&&(be!=Jn||xe!=Zn)&&je.click(o,r)},!0);let b=o.under=Pt(Rc,y);y.appendChild(g);let v=o.over=Pt(Ec,y);e=mo(e);let P=+se(e.pxAlign,1),A=la(P);(e.plugins||[]).forEach(
r=>{r.opts&&(e=r.opts(o,e)||e)});let E=e.ms||.001,S=o.series=l==1?ia(e.series||[],Ji,na,!1):mp(e.series||[null],ta),L=o.axes=ia(e.axes||[],Qi,Xi,!0),x=o.scales={},K=o.bands=e.bands||[];K.forEach(r=>{r.
fill=te(r.fill||null),r.dir=se(r.dir,-1)});let F=l==2?S[1].facets[0].scale:S[0].scale,Q={axes:Cu,series:wu},U=(e.drawOrder||["axes","series"]).map(r=>Q[r]);function Z(r){let u=r.distr==3?f=>en(f>0?f:r.
clamp(o,f,r.min,r.max,r.key)):r.distr==4?f=>vr(f,r.asinh):r.distr==100?f=>r.fwd(f):f=>f;return f=>{let p=u(f),{_min:h,_max:w}=r,k=w-h;return(p-h)/k}}function V(r){let u=x[r];if(u==null){let f=(e.scales||
zo)[r]||zo;if(f.from!=null){V(f.from);let p=De({},x[f.from],f,{key:r});p.valToPct=Z(p),x[r]=p}else{u=x[r]=De({},r==F?Fa:np,f),u.key=r;let p=u.time,h=u.range,w=dn(h);if((r!=F||l==2&&!p)&&(w&&(h[0]==null||
h[1]==null)&&(h={min:h[0]==null?Fi:{mode:1,hard:h[0],soft:h[0]},max:h[1]==null?Fi:{mode:1,hard:h[1],soft:h[1]}},w=!1),!w&&xl(h))){let k=h;h=(C,T,R)=>T==null?po:yl(T,R,k)}u.range=te(h||(p?hp:r==F?u.distr==
3?_p:u.distr==4?bp:Ga:u.distr==3?ja:u.distr==4?Ka:gp)),u.auto=te(w?!1:u.auto),u.clamp=te(u.clamp||tp),u._min=u._max=null,u.valToPct=Z(u)}}}V("x"),V("y"),l==1&&S.forEach(r=>{V(r.scale)}),L.forEach(r=>{
V(r.scale)});for(let r in e.scales)V(r);let M=x[F],W=M.distr,D,G;M.ori==0?(_t(m,Mc),D=s,G=a):(_t(m,Pc),D=a,G=s);let z={};for(let r in x){let u=x[r];(u.min!=null||u.max!=null)&&(z[r]={min:u.min,max:u.max},
u.min=u.max=null)}let ne=e.tzDate||(r=>new Date($e(r/E))),H=e.fmtDate||Vr,st=E==1?Pf(ne):Rf(ne),Se=ji(ne,Gi(E==1?Mf:Lf,H)),le=Yi(ne,Ki(Df,H)),pe=[],X=o.legend=De({},Ff,e.legend),B=o.cursor=De({},Vf,{drag:{
y:l==2}},e.cursor),Ne=X.show,Xe=B.show,ke=X.markers;X.idxs=pe,ke.width=te(ke.width),ke.dash=te(ke.dash),ke.stroke=te(ke.stroke),ke.fill=te(ke.fill);let ce,Lt,ct,Te=[],Bt=[],Yt,wt=!1,nn={};if(X.live){let r=S[1]?
S[1].values:null;wt=r!=null,Yt=wt?r(o,1,0):{_:0};for(let u in Yt)nn[u]=Fr}if(Ne)if(ce=Ot("table",Bc,m),ct=Ot("tbody",null,ce),X.mount(o,ce),wt){Lt=Ot("thead",null,ce,ct);let r=Ot("tr",null,Lt);Ot("th",
null,r);for(var $n in Yt)Ot("th",ki,r).textContent=$n}else _t(ce,Hc),X.live&&_t(ce,Ic);let Bn={show:!0},yo={show:!1};function Uo(r,u){if(u==0&&(wt||!X.live||l==2))return po;let f=[],p=Ot("tr",zc,ct,ct.
childNodes[u]);_t(p,r.class),r.show||_t(p,Dn);let h=Ot("th",null,p);if(ke.show){let C=Pt(Vc,h);if(u>0){let T=ke.width(o,u);T&&(C.style.border=T+"px "+ke.dash(o,u)+" "+ke.stroke(o,u)),C.style.background=
ke.fill(o,u)}}let w=Pt(ki,h);r.label instanceof HTMLElement?w.appendChild(r.label):w.textContent=r.label,u>0&&(ke.show||(w.style.color=r.width>0?ke.stroke(o,u):ke.fill(o,u)),et("click",h,C=>{if(B._lock)
return;wn(C);let T=S.indexOf(r);if((C.ctrlKey||C.metaKey)!=X.isolate){let R=S.some((N,$)=>$>0&&$!=T&&N.show);S.forEach((N,$)=>{$>0&&zt($,R?$==T?Bn:yo:Bn,!0,Re.setSeries)})}else zt(T,{show:!r.show},!0,
Re.setSeries)},!1),Vn&&et(Mi,h,C=>{B._lock||(wn(C),zt(S.indexOf(r),eo,!0,Re.setSeries))},!1));for(var k in Yt){let C=Ot("td",Uc,p);C.textContent="--",f.push(C)}return[p,f]}let hn=new Map;function et(r,u,f,p=!0){
let h=hn.get(u)||{},w=B.bind[r](o,u,f,p);w&&(Nn(r,u,h[r]=w),hn.set(u,h))}function In(r,u,f){let p=hn.get(u)||{};for(let h in p)(r==null||h==r)&&(Pr(h,u,p[h]),delete p[h]);r==null&&hn.delete(u)}let Qt=0,
gn=0,J=0,O=0,_e=0,Oe=0,Hn=_e,_n=Oe,It=J,bn=O,ft=0,vt=0,it=0,Rt=0;o.bbox={};let Al=!1,Wo=!1,zn=!1,yn=!1,qo=!1,St=!1;function Ll(r,u,f){(f||r!=o.width||u!=o.height)&&Xr(r,u),jn(!1),zn=!0,Wo=!0,Kn()}function Xr(r,u){
o.width=Qt=J=r,o.height=gn=O=u,_e=Oe=0,du(),mu();let f=o.bbox;ft=f.left=Rn(_e*ue,.5),vt=f.top=Rn(Oe*ue,.5),it=f.width=Rn(J*ue,.5),Rt=f.height=Rn(O*ue,.5)}let cu=3;function fu(){let r=!1,u=0;for(;!r;){
u++;let f=ku(u),p=xu(u);r=u==cu||f&&p,r||(Xr(o.width,o.height),Wo=!0)}}function pu({width:r,height:u}){Ll(r,u)}o.setSize=pu;function du(){let r=!1,u=!1,f=!1,p=!1;L.forEach((h,w)=>{if(h.show&&h._show){
let{side:k,_size:C}=h,T=k%2,R=h.label!=null?h.labelSize:0,N=C+R;N>0&&(T?(J-=N,k==3?(_e+=N,p=!0):f=!0):(O-=N,k==0?(Oe+=N,r=!0):u=!0))}}),vn[0]=r,vn[1]=f,vn[2]=u,vn[3]=p,J-=on[1]+on[3],_e+=on[3],O-=on[2]+
on[0],Oe+=on[0]}function mu(){let r=_e+J,u=Oe+O,f=_e,p=Oe;function h(w,k){switch(w){case 1:return r+=k,r-k;case 2:return u+=k,u-k;case 3:return f-=k,f+k;case 0:return p-=k,p+k}}L.forEach((w,k)=>{if(w.
show&&w._show){let C=w.side;w._pos=h(C,w._size),w.label!=null&&(w._lpos=h(C,w.labelSize))}})}if(B.dataIdx==null){let r=B.hover,u=r.skip=new Set(r.skip??[]);u.add(void 0);let f=r.prox=te(r.prox),p=r.bias??=
0;B.dataIdx=(h,w,k,C)=>{if(w==0)return k;let T=k,R=f(h,w,k,C)??he,N=R>=0&&R<he,$=M.ori==0?J:O,j=B.left,ie=t[0],re=t[w];if(u.has(re[k])){T=null;let ee=null,q=null,I;if(p==0||p==-1)for(I=k;ee==null&&I-- >
0;)u.has(re[I])||(ee=I);if(p==0||p==1)for(I=k;q==null&&I++<re.length;)u.has(re[I])||(q=I);if(ee!=null||q!=null)if(N){let we=ee==null?-1/0:D(ie[ee],M,$,0),Pe=q==null?1/0:D(ie[q],M,$,0),We=j-we,de=Pe-j;
We<=de?We<=R&&(T=ee):de<=R&&(T=q)}else T=q==null?ee:ee==null?q:k-ee<=q-k?ee:q}else N&&Be(j-D(ie[k],M,$,0))>R&&(T=null);return T}}let wn=r=>{B.event=r};B.idxs=pe,B._lock=!1;let Qe=B.points;Qe.show=te(Qe.
show),Qe.size=te(Qe.size),Qe.stroke=te(Qe.stroke),Qe.width=te(Qe.width),Qe.fill=te(Qe.fill);let Ht=o.focus=De({},e.focus||{alpha:.3},B.focus),Vn=Ht.prox>=0,Un=Vn&&Qe.one,kt=[],Wn=[],qn=[];function es(r,u){
let f=Qe.show(o,u);if(f instanceof HTMLElement)return _t(f,$c),_t(f,r.class),Kt(f,-10,-10,J,O),v.insertBefore(f,kt[u]),f}function ts(r,u){if(l==1||u>0){let f=l==1&&x[r.scale].time,p=r.value;r.value=f?
Vi(p)?Yi(ne,Ki(p,H)):p||le:p||Zf,r.label=r.label||(f?Wf:Uf)}if(Un||u>0){r.width=r.width==null?1:r.width,r.paths=r.paths||pp||tf,r.fillTo=te(r.fillTo||op),r.pxAlign=+se(r.pxAlign,P),r.pxRound=la(r.pxAlign),
r.stroke=te(r.stroke||null),r.fill=te(r.fill||null),r._stroke=r._fill=r._paths=r._focus=null;let f=Xf(rt(1,r.width),1),p=r.points=De({},{size:f,width:rt(1,f*.2),stroke:r.stroke,space:f*2,paths:dp,_stroke:null,
_fill:null},r.points);p.show=te(p.show),p.filter=te(p.filter),p.fill=te(p.fill),p.stroke=te(p.stroke),p.paths=te(p.paths),p.pxAlign=r.pxAlign}if(Ne){let f=Uo(r,u);Te.splice(u,0,f[0]),Bt.splice(u,0,f[1]),
X.values.push(null)}if(Xe){pe.splice(u,0,null);let f=null;Un?u==0&&(f=es(r,u)):u>0&&(f=es(r,u)),kt.splice(u,0,f),Wn.splice(u,0,0),qn.splice(u,0,0)}Ue("addSeries",u)}function hu(r,u){u=u??S.length,r=l==
1?Nr(r,u,Ji,na):Nr(r,u,{},ta),S.splice(u,0,r),ts(S[u],u)}o.addSeries=hu;function gu(r){if(S.splice(r,1),Ne){X.values.splice(r,1),Bt.splice(r,1);let u=Te.splice(r,1)[0];In(null,u.firstChild),u.remove()}
Xe&&(pe.splice(r,1),kt.splice(r,1)[0].remove(),Wn.splice(r,1),qn.splice(r,1)),Ue("delSeries",r)}o.delSeries=gu;let vn=[!1,!1,!1,!1];function _u(r,u){if(r._show=r.show,r.show){let f=r.side%2,p=x[r.scale];
p==null&&(r.scale=f?S[1].scale:F,p=x[r.scale]);let h=p.time;r.size=te(r.size),r.space=te(r.space),r.rotate=te(r.rotate),dn(r.incrs)&&r.incrs.forEach(k=>{!mn.has(k)&&mn.set(k,_a(k))}),r.incrs=te(r.incrs||
(p.distr==2?xf:h?E==1?Tf:Af:En)),r.splits=te(r.splits||(h&&p.distr==1?st:p.distr==3?Lr:p.distr==4?jf:Gf)),r.stroke=te(r.stroke),r.grid.stroke=te(r.grid.stroke),r.ticks.stroke=te(r.ticks.stroke),r.border.
stroke=te(r.border.stroke);let w=r.values;r.values=dn(w)&&!dn(w[0])?te(w):h?dn(w)?ji(ne,Gi(w,H)):Vi(w)?Ef(ne,w):w||Se:w||qf,r.filter=te(r.filter||(p.distr>=3&&p.log==10?Qf:p.distr==3&&p.log==2?Jf:ha)),
r.font=aa(r.font),r.labelFont=aa(r.labelFont),r._size=r.size(o,null,u,0),r._space=r._rotate=r._incrs=r._found=r._splits=r._values=null,r._size>0&&(vn[u]=!0,r._el=Pt(Dc,y))}}function wo(r,u,f,p){let[h,
w,k,C]=f,T=u%2,R=0;return T==0&&(C||w)&&(R=u==0&&!h||u==2&&!k?$e(Qi.size/3):0),T==1&&(h||k)&&(R=u==1&&!w||u==3&&!C?$e(Xi.size/2):0),R}let ns=o.padding=(e.padding||[wo,wo,wo,wo]).map(r=>te(se(r,wo))),on=o.
_padding=ns.map((r,u)=>r(o,u,vn,0)),Ge,Ie=null,He=null,Go=l==1?S[0].idxs:null,Et=null,vo=!1;function os(r,u){if(t=r??[],o.data=o._data=t,l==2){Ge=0;for(let f=1;f<S.length;f++)Ge+=t[f][0].length}else{t.
length==0&&(o.data=o._data=t=[[]]),Et=t[0],Ge=Et.length;let f=t;if(W==2){f=t.slice();let p=f[0]=Array(Ge);for(let h=0;h<Ge;h++)p[h]=h}o._data=t=f}if(jn(!0),Ue("setData"),W==2&&(zn=!0),u!==!1){let f=M;
f.auto(o,vo)?Rl():rn(F,f.min,f.max),yn=yn||B.left>=0,St=!0,Kn()}}o.setData=os;function Rl(){vo=!0;let r,u;l==1&&(Ge>0?(Ie=Go[0]=0,He=Go[1]=Ge-1,r=t[0][Ie],u=t[0][He],W==2?(r=Ie,u=He):r==u&&(W==3?[r,u]=
Sl(r,r,M.log,!1):W==4?[r,u]=Br(r,r,M.log,!1):M.time?u=r+$e(86400/E):[r,u]=yl(r,u,Ir,!0))):(Ie=Go[0]=r=null,He=Go[1]=u=null)),rn(F,r,u)}let jo,Gn,El,Dl,Nl,Ol,Fl,$l,Bl,at;function ls(r,u,f,p,h,w){r??=Ci,
f??=zr,p??="butt",h??=Ci,w??="round",r!=jo&&(_.strokeStyle=jo=r),h!=Gn&&(_.fillStyle=Gn=h),u!=El&&(_.lineWidth=El=u),w!=Nl&&(_.lineJoin=Nl=w),p!=Ol&&(_.lineCap=Ol=p),f!=Dl&&_.setLineDash(Dl=f)}function rs(r,u,f,p){
u!=Gn&&(_.fillStyle=Gn=u),r!=Fl&&(_.font=Fl=r),f!=$l&&(_.textAlign=$l=f),p!=Bl&&(_.textBaseline=Bl=p)}function Il(r,u,f,p,h=0){if(p.length>0&&r.auto(o,vo)&&(u==null||u.min==null)){let w=se(Ie,0),k=se(
He,p.length-1),C=f.min==null?Yc(p,w,k,h,r.distr==3):[f.min,f.max];r.min=$t(r.min,f.min=C[0]),r.max=rt(r.max,f.max=C[1])}}let ss={min:null,max:null};function bu(){for(let p in x){let h=x[p];z[p]==null&&
(h.min==null||z[F]!=null&&h.auto(o,vo))&&(z[p]=ss)}for(let p in x){let h=x[p];z[p]==null&&h.from!=null&&z[h.from]!=null&&(z[p]=ss)}z[F]!=null&&jn(!0);let r={};for(let p in z){let h=z[p];if(h!=null){let w=r[p]=
mo(x[p],lf);if(h.min!=null)De(w,h);else if(p!=F||l==2)if(Ge==0&&w.from==null){let k=w.range(o,null,null,p);w.min=k[0],w.max=k[1]}else w.min=he,w.max=-he}}if(Ge>0){S.forEach((p,h)=>{if(l==1){let w=p.scale,
k=z[w];if(k==null)return;let C=r[w];if(h==0){let T=C.range(o,C.min,C.max,w);C.min=T[0],C.max=T[1],Ie=Ft(C.min,t[0]),He=Ft(C.max,t[0]),He-Ie>1&&(t[0][Ie]<C.min&&Ie++,t[0][He]>C.max&&He--),p.min=Et[Ie],
p.max=Et[He]}else p.show&&p.auto&&Il(C,k,p,t[h],p.sorted);p.idxs[0]=Ie,p.idxs[1]=He}else if(h>0&&p.show&&p.auto){let[w,k]=p.facets,C=w.scale,T=k.scale,[R,N]=t[h],$=r[C],j=r[T];$!=null&&Il($,z[C],w,R,w.
sorted),j!=null&&Il(j,z[T],k,N,k.sorted),p.min=k.min,p.max=k.max}});for(let p in r){let h=r[p],w=z[p];if(h.from==null&&(w==null||w.min==null)){let k=h.range(o,h.min==he?null:h.min,h.max==-he?null:h.max,
p);h.min=k[0],h.max=k[1]}}}for(let p in r){let h=r[p];if(h.from!=null){let w=r[h.from];if(w.min==null)h.min=h.max=null;else{let k=h.range(o,w.min,w.max,p);h.min=k[0],h.max=k[1]}}}let u={},f=!1;for(let p in r){
let h=r[p],w=x[p];if(w.min!=h.min||w.max!=h.max){w.min=h.min,w.max=h.max;let k=w.distr;w._min=k==3?en(w.min):k==4?vr(w.min,w.asinh):k==100?w.fwd(w.min):w.min,w._max=k==3?en(w.max):k==4?vr(w.max,w.asinh):
k==100?w.fwd(w.max):w.max,u[p]=f=!0}}if(f){S.forEach((p,h)=>{l==2?h>0&&u.y&&(p._paths=null):u[p.scale]&&(p._paths=null)});for(let p in u)zn=!0,Ue("setScale",p);Xe&&B.left>=0&&(yn=St=!0)}for(let p in z)
z[p]=null}function yu(r){let u=Ar(Ie-1,0,Ge-1),f=Ar(He+1,0,Ge-1);for(;r[u]==null&&u>0;)u--;for(;r[f]==null&&f<Ge-1;)f++;return[u,f]}function wu(){if(Ge>0){let r=S.some(u=>u._focus)&&at!=Ht.alpha;r&&(_.
globalAlpha=at=Ht.alpha),S.forEach((u,f)=>{if(f>0&&u.show&&(is(f,!1),is(f,!0),u._paths==null)){let p=at;at!=u.alpha&&(_.globalAlpha=at=u.alpha);let h=l==2?[0,t[f][0].length-1]:yu(t[f]);u._paths=u.paths(
o,f,h[0],h[1]),at!=p&&(_.globalAlpha=at=p)}}),S.forEach((u,f)=>{if(f>0&&u.show){let p=at;at!=u.alpha&&(_.globalAlpha=at=u.alpha),u._paths!=null&&as(f,!1);{let h=u._paths!=null?u._paths.gaps:null,w=u.points.
show(o,f,Ie,He,h),k=u.points.filter(o,f,w,h);(w||k)&&(u.points._paths=u.points.paths(o,f,Ie,He,k),as(f,!0))}at!=p&&(_.globalAlpha=at=p),Ue("drawSeries",f)}}),r&&(_.globalAlpha=at=1)}}function is(r,u){
let f=u?S[r].points:S[r];f._stroke=f.stroke(o,r),f._fill=f.fill(o,r)}function as(r,u){let f=u?S[r].points:S[r],{stroke:p,fill:h,clip:w,flags:k,_stroke:C=f._stroke,_fill:T=f._fill,_width:R=f.width}=f._paths;
R=ge(R*ue,3);let N=null,$=R%2/2;u&&T==null&&(T=R>0?"#fff":C);let j=f.pxAlign==1&&$>0;if(j&&_.translate($,$),!u){let ie=ft-R/2,re=vt-R/2,ee=it+R,q=Rt+R;N=new Path2D,N.rect(ie,re,ee,q)}u?Hl(C,R,f.dash,f.
cap,T,p,h,k,w):vu(r,C,R,f.dash,f.cap,T,p,h,k,N,w),j&&_.translate(-$,-$)}function vu(r,u,f,p,h,w,k,C,T,R,N){let $=!1;T!=0&&K.forEach((j,ie)=>{if(j.series[0]==r){let re=S[j.series[1]],ee=t[j.series[1]],
q=(re._paths||zo).band;dn(q)&&(q=j.dir==1?q[0]:q[1]);let I,we=null;re.show&&q&&Jc(ee,Ie,He)?(we=j.fill(o,ie)||w,I=re._paths.clip):q=null,Hl(u,f,p,h,we,k,C,T,R,N,I,q),$=!0}}),$||Hl(u,f,p,h,w,k,C,T,R,N)}
let us=ho|Er;function Hl(r,u,f,p,h,w,k,C,T,R,N,$){ls(r,u,f,p,h),(T||R||$)&&(_.save(),T&&_.clip(T),R&&_.clip(R)),$?(C&us)==us?(_.clip($),N&&_.clip(N),Yo(h,k),Ko(r,w,u)):C&Er?(Yo(h,k),_.clip($),Ko(r,w,u)):
C&ho&&(_.save(),_.clip($),N&&_.clip(N),Yo(h,k),_.restore(),Ko(r,w,u)):(Yo(h,k),Ko(r,w,u)),(T||R||$)&&_.restore()}function Ko(r,u,f){f>0&&(u instanceof Map?u.forEach((p,h)=>{_.strokeStyle=jo=h,_.stroke(
p)}):u!=null&&r&&_.stroke(u))}function Yo(r,u){u instanceof Map?u.forEach((f,p)=>{_.fillStyle=Gn=p,_.fill(f)}):u!=null&&r&&_.fill(u)}function Su(r,u,f,p){let h=L[r],w;if(p<=0)w=[0,0];else{let k=h._space=
h.space(o,r,u,f,p),C=h._incrs=h.incrs(o,r,u,f,p,k);w=yp(u,f,C,p,k)}return h._found=w}function zl(r,u,f,p,h,w,k,C,T,R){let N=k%2/2;P==1&&_.translate(N,N),ls(C,k,T,R,C),_.beginPath();let $,j,ie,re,ee=h+
(p==0||p==3?-w:w);f==0?(j=h,re=ee):($=h,ie=ee);for(let q=0;q<r.length;q++)u[q]!=null&&(f==0?$=ie=r[q]:j=re=r[q],_.moveTo($,j),_.lineTo(ie,re));_.stroke(),P==1&&_.translate(-N,-N)}function ku(r){let u=!0;
return L.forEach((f,p)=>{if(!f.show)return;let h=x[f.scale];if(h.min==null){f._show&&(u=!1,f._show=!1,jn(!1));return}else f._show||(u=!1,f._show=!0,jn(!1));let w=f.side,k=w%2,{min:C,max:T}=h,[R,N]=Su(
p,C,T,k==0?J:O);if(N==0)return;let $=h.distr==2,j=f._splits=f.splits(o,p,C,T,R,N,$),ie=h.distr==2?j.map(I=>Et[I]):j,re=h.distr==2?Et[j[1]]-Et[j[0]]:R,ee=f._values=f.values(o,f.filter(o,ie,p,N,re),p,N,
re);f._rotate=w==2?f.rotate(o,ee,p,N):0;let q=f._size;f._size=At(f.size(o,ee,p,r)),q!=null&&f._size!=q&&(u=!1)}),u}function xu(r){let u=!0;return ns.forEach((f,p)=>{let h=f(o,p,vn,r);h!=on[p]&&(u=!1),
on[p]=h}),u}function Cu(){for(let r=0;r<L.length;r++){let u=L[r];if(!u.show||!u._show)continue;let f=u.side,p=f%2,h,w,k=u.stroke(o,r),C=f==0||f==3?-1:1,[T,R]=u._found;if(u.label!=null){let nt=u.labelGap*
C,mt=$e((u._lpos+nt)*ue);rs(u.labelFont[0],k,"center",f==2?"top":xi),_.save(),p==1?(h=w=0,_.translate(mt,$e(vt+Rt/2)),_.rotate((f==3?-_l:_l)/2)):(h=$e(ft+it/2),w=mt);let xn=da(u.label)?u.label(o,r,T,R):
u.label;_.fillText(xn,h,w),_.restore()}if(R==0)continue;let N=x[u.scale],$=p==0?it:Rt,j=p==0?ft:vt,ie=u._splits,re=N.distr==2?ie.map(nt=>Et[nt]):ie,ee=N.distr==2?Et[ie[1]]-Et[ie[0]]:T,q=u.ticks,I=u.border,
we=q.show?q.size:0,Pe=$e(we*ue),We=$e((u.alignTo==2?u._size-we-u.gap:u.gap)*ue),de=u._rotate*-_l/180,Ae=A(u._pos*ue),pt=(Pe+We)*C,tt=Ae+pt;w=p==0?tt:0,h=p==1?tt:0;let xt=u.font[0],Dt=u.align==1?ao:u.align==
2?br:de>0?ao:de<0?br:p==0?"center":f==3?br:ao,Ut=de||p==1?"middle":f==2?"top":xi;rs(xt,k,Dt,Ut);let dt=u.font[1]*u.lineGap,Ct=ie.map(nt=>A(c(nt,N,$,j))),Nt=u._values;for(let nt=0;nt<Nt.length;nt++){let mt=Nt[nt];
if(mt!=null){p==0?h=Ct[nt]:w=Ct[nt],mt=""+mt;let xn=mt.indexOf(`
`)==-1?[mt]:mt.split(/\n/gm);for(let ot=0;ot<xn.length;ot++){let Ps=xn[ot];de?(_.save(),_.translate(h,w+ot*dt),_.rotate(de),_.fillText(Ps,0,0),_.restore()):_.fillText(Ps,h,w+ot*dt)}}}q.show&&zl(Ct,q.filter(
o,re,r,R,ee),p,f,Ae,Pe,ge(q.width*ue,3),q.stroke(o,r),q.dash,q.cap);let Wt=u.grid;Wt.show&&zl(Ct,Wt.filter(o,re,r,R,ee),p,p==0?2:1,p==0?vt:ft,p==0?Rt:it,ge(Wt.width*ue,3),Wt.stroke(o,r),Wt.dash,Wt.cap),
I.show&&zl([Ae],[1],p==0?1:0,p==0?1:2,p==1?vt:ft,p==1?Rt:it,ge(I.width*ue,3),I.stroke(o,r),I.dash,I.cap)}Ue("drawAxes")}function jn(r){S.forEach((u,f)=>{f>0&&(u._paths=null,r&&(l==1?(u.min=null,u.max=
null):u.facets.forEach(p=>{p.min=null,p.max=null})))})}let Qo=!1,Vl=!1,So=[];function Tu(){Vl=!1;for(let r=0;r<So.length;r++)Ue(...So[r]);So.length=0}function Kn(){Qo||(pf(cs),Qo=!0)}function Mu(r,u=!1){
Qo=!0,Vl=u,r(o),cs(),u&&So.length>0&&queueMicrotask(Tu)}o.batch=Mu;function cs(){if(Al&&(bu(),Al=!1),zn&&(fu(),zn=!1),Wo){if(ve(b,ao,_e),ve(b,"top",Oe),ve(b,$o,J),ve(b,Bo,O),ve(v,ao,_e),ve(v,"top",Oe),
ve(v,$o,J),ve(v,Bo,O),ve(y,$o,Qt),ve(y,Bo,gn),g.width=$e(Qt*ue),g.height=$e(gn*ue),L.forEach(({_el:r,_show:u,_size:f,_pos:p,side:h})=>{if(r!=null)if(u){let w=h===3||h===0?f:0,k=h%2==1;ve(r,k?"left":"t\
op",p-w),ve(r,k?"width":"height",f),ve(r,k?"top":"left",k?Oe:_e),ve(r,k?"height":"width",k?O:J),Mr(r,Dn)}else _t(r,Dn)}),jo=Gn=El=Nl=Ol=Fl=$l=Bl=Dl=null,at=1,Co(!0),_e!=Hn||Oe!=_n||J!=It||O!=bn){jn(!1);
let r=J/It,u=O/bn;if(Xe&&!yn&&B.left>=0){B.left*=r,B.top*=u,Yn&&Kt(Yn,$e(B.left),0,J,O),Qn&&Kt(Qn,0,$e(B.top),J,O);for(let f=0;f<kt.length;f++){let p=kt[f];p!=null&&(Wn[f]*=r,qn[f]*=u,Kt(p,At(Wn[f]),At(
qn[f]),J,O))}}if(ye.show&&!qo&&ye.left>=0&&ye.width>0){ye.left*=r,ye.width*=r,ye.top*=u,ye.height*=u;for(let f in Kl)ve(Xn,f,ye[f])}Hn=_e,_n=Oe,It=J,bn=O}Ue("setSize"),Wo=!1}Qt>0&&gn>0&&(_.clearRect(0,
0,g.width,g.height),Ue("drawClear"),U.forEach(r=>r()),Ue("draw")),ye.show&&qo&&(Jo(ye),qo=!1),Xe&&yn&&(kn(null,!0,!1),yn=!1),X.show&&X.live&&St&&(Gl(),St=!1),d||(d=!0,o.status=1,Ue("ready")),vo=!1,Qo=
!1}o.redraw=(r,u)=>{zn=u||!1,r!==!1?rn(F,M.min,M.max):Kn()};function Ul(r,u){let f=x[r];if(f.from==null){if(Ge==0){let p=f.range(o,u.min,u.max,r);u.min=p[0],u.max=p[1]}if(u.min>u.max){let p=u.min;u.min=
u.max,u.max=p}if(Ge>1&&u.min!=null&&u.max!=null&&u.max-u.min<1e-16)return;r==F&&f.distr==2&&Ge>0&&(u.min=Ft(u.min,t[0]),u.max=Ft(u.max,t[0]),u.min==u.max&&u.max++),z[r]=u,Al=!0,Kn()}}o.setScale=Ul;let Wl,
ql,Yn,Qn,fs,ps,Jn,Zn,ds,ms,be,xe,ln=!1,je=B.drag,ze=je.x,Ve=je.y;Xe&&(B.x&&(Wl=Pt(Oc,v)),B.y&&(ql=Pt(Fc,v)),M.ori==0?(Yn=Wl,Qn=ql):(Yn=ql,Qn=Wl),be=B.left,xe=B.top);let ye=o.select=De({show:!0,over:!0,
left:0,width:0,top:0,height:0},e.select),Xn=ye.show?Pt(Nc,ye.over?v:b):null;function Jo(r,u){if(ye.show){for(let f in r)ye[f]=r[f],f in Kl&&ve(Xn,f,r[f]);u!==!1&&Ue("setSelect")}}o.setSelect=Jo;function Pu(r){
if(S[r].show)Ne&&Mr(Te[r],Dn);else if(Ne&&_t(Te[r],Dn),Xe){let f=Un?kt[0]:kt[r];f!=null&&Kt(f,-10,-10,J,O)}}function rn(r,u,f){Ul(r,{min:u,max:f})}function zt(r,u,f,p){u.focus!=null&&Du(r),u.show!=null&&
S.forEach((h,w)=>{w>0&&(r==w||r==null)&&(h.show=u.show,Pu(w),l==2?(rn(h.facets[0].scale,null,null),rn(h.facets[1].scale,null,null)):rn(h.scale,null,null),Kn())}),f!==!1&&Ue("setSeries",r,u),p&&To("set\
Series",o,r,u)}o.setSeries=zt;function Au(r,u){De(K[r],u)}function Lu(r,u){r.fill=te(r.fill||null),r.dir=se(r.dir,-1),u=u??K.length,K.splice(u,0,r)}function Ru(r){r==null?K.length=0:K.splice(r,1)}o.addBand=
Lu,o.setBand=Au,o.delBand=Ru;function Eu(r,u){S[r].alpha=u,Xe&&kt[r]!=null&&(kt[r].style.opacity=u),Ne&&Te[r]&&(Te[r].style.opacity=u)}let Jt,sn,Sn,eo={focus:!0};function Du(r){if(r!=Sn){let u=r==null,
f=Ht.alpha!=1;S.forEach((p,h)=>{if(l==1||h>0){let w=u||h==0||h==r;p._focus=u?null:w,f&&Eu(h,w?1:Ht.alpha)}}),Sn=r,f&&Kn()}}Ne&&Vn&&et(Pi,ce,r=>{B._lock||(wn(r),Sn!=null&&zt(null,eo,!0,Re.setSeries))});
function Vt(r,u,f){let p=x[u];f&&(r=r/ue-(p.ori==1?Oe:_e));let h=J;p.ori==1&&(h=O,r=h-r),p.dir==-1&&(r=h-r);let w=p._min,k=p._max,C=r/h,T=w+(k-w)*C,R=p.distr;return R==3?fo(10,T):R==4?Xc(T,p.asinh):R==
100?p.bwd(T):T}function Nu(r,u){let f=Vt(r,F,u);return Ft(f,t[0],Ie,He)}o.valToIdx=r=>Ft(r,t[0]),o.posToIdx=Nu,o.posToVal=Vt,o.valToPos=(r,u,f)=>x[u].ori==0?s(r,x[u],f?it:J,f?ft:0):a(r,x[u],f?Rt:O,f?vt:
0),o.setCursor=(r,u,f)=>{be=r.left,xe=r.top,kn(null,u,f)};function hs(r,u){ve(Xn,ao,ye.left=r),ve(Xn,$o,ye.width=u)}function gs(r,u){ve(Xn,"top",ye.top=r),ve(Xn,Bo,ye.height=u)}let ko=M.ori==0?hs:gs,xo=M.
ori==1?hs:gs;function Ou(){if(Ne&&X.live)for(let r=l==2?1:0;r<S.length;r++){if(r==0&&wt)continue;let u=X.values[r],f=0;for(let p in u)Bt[r][f++].firstChild.nodeValue=u[p]}}function Gl(r,u){if(r!=null&&
(r.idxs?r.idxs.forEach((f,p)=>{pe[p]=f}):of(r.idx)||pe.fill(r.idx),X.idx=pe[0]),Ne&&X.live){for(let f=0;f<S.length;f++)(f>0||l==1&&!wt)&&Fu(f,pe[f]);Ou()}St=!1,u!==!1&&Ue("setLegend")}o.setLegend=Gl;function Fu(r,u){
let f=S[r],p=r==0&&W==2?Et:t[r],h;wt?h=f.values(o,r,u)??nn:(h=f.value(o,u==null?null:p[u],r,u),h=h==null?nn:{_:h}),X.values[r]=h}function kn(r,u,f){ds=be,ms=xe,[be,xe]=B.move(o,be,xe),B.left=be,B.top=
xe,Xe&&(Yn&&Kt(Yn,$e(be),0,J,O),Qn&&Kt(Qn,0,$e(xe),J,O));let p,h=Ie>He;Jt=he,sn=null;let w=M.ori==0?J:O,k=M.ori==1?J:O;if(be<0||Ge==0||h){p=B.idx=null;for(let C=0;C<S.length;C++){let T=kt[C];T!=null&&
Kt(T,-10,-10,J,O)}Vn&&zt(null,eo,!0,r==null&&Re.setSeries),X.live&&(pe.fill(p),St=!0)}else{let C,T,R;l==1&&(C=M.ori==0?be:xe,T=Vt(C,F),p=B.idx=Ft(T,t[0],Ie,He),R=D(t[0][p],M,w,0));let N=-10,$=-10,j=0,
ie=0,re=!0,ee="",q="";for(let I=l==2?1:0;I<S.length;I++){let we=S[I],Pe=pe[I],We=Pe==null?null:l==1?t[I][Pe]:t[I][1][Pe],de=B.dataIdx(o,I,p,T),Ae=de==null?null:l==1?t[I][de]:t[I][1][de];if(St=St||Ae!=
We||de!=Pe,pe[I]=de,I>0&&we.show){let pt=de==null?-10:de==p?R:D(l==1?t[0][de]:t[I][0][de],M,w,0),tt=Ae==null?-10:G(Ae,l==1?x[we.scale]:x[we.facets[1].scale],k,0);if(Vn&&Ae!=null){let xt=M.ori==1?be:xe,
Dt=Be(Ht.dist(o,I,de,tt,xt));if(Dt<Jt){let Ut=Ht.bias;if(Ut!=0){let dt=Vt(xt,we.scale),Ct=Ae>=0?1:-1,Nt=dt>=0?1:-1;Nt==Ct&&(Nt==1?Ut==1?Ae>=dt:Ae<=dt:Ut==1?Ae<=dt:Ae>=dt)&&(Jt=Dt,sn=I)}else Jt=Dt,sn=I}}
if(St||Un){let xt,Dt;M.ori==0?(xt=pt,Dt=tt):(xt=tt,Dt=pt);let Ut,dt,Ct,Nt,Wt,nt,mt=!0,xn=Qe.bbox;if(xn!=null){mt=!1;let ot=xn(o,I);Ct=ot.left,Nt=ot.top,Ut=ot.width,dt=ot.height}else Ct=xt,Nt=Dt,Ut=dt=
Qe.size(o,I);if(nt=Qe.fill(o,I),Wt=Qe.stroke(o,I),Un)I==sn&&Jt<=Ht.prox&&(N=Ct,$=Nt,j=Ut,ie=dt,re=mt,ee=nt,q=Wt);else{let ot=kt[I];ot!=null&&(Wn[I]=Ct,qn[I]=Nt,Oi(ot,Ut,dt,mt),Di(ot,nt,Wt),Kt(ot,At(Ct),
At(Nt),J,O))}}}}if(Un){let I=Ht.prox,we=Sn==null?Jt<=I:Jt>I||sn!=Sn;if(St||we){let Pe=kt[0];Pe!=null&&(Wn[0]=N,qn[0]=$,Oi(Pe,j,ie,re),Di(Pe,ee,q),Kt(Pe,At(N),At($),J,O))}}}if(ye.show&&ln)if(r!=null){let[
C,T]=Re.scales,[R,N]=Re.match,[$,j]=r.cursor.sync.scales,ie=r.cursor.drag;if(ze=ie._x,Ve=ie._y,ze||Ve){let{left:re,top:ee,width:q,height:I}=r.select,we=r.scales[$].ori,Pe=r.posToVal,We,de,Ae,pt,tt,xt=C!=
null&&R(C,$),Dt=T!=null&&N(T,j);xt&&ze?(we==0?(We=re,de=q):(We=ee,de=I),Ae=x[C],pt=D(Pe(We,$),Ae,w,0),tt=D(Pe(We+de,$),Ae,w,0),ko($t(pt,tt),Be(tt-pt))):ko(0,w),Dt&&Ve?(we==1?(We=re,de=q):(We=ee,de=I),
Ae=x[T],pt=G(Pe(We,j),Ae,k,0),tt=G(Pe(We+de,j),Ae,k,0),xo($t(pt,tt),Be(tt-pt))):xo(0,k)}else Yl()}else{let C=Be(ds-fs),T=Be(ms-ps);if(M.ori==1){let j=C;C=T,T=j}ze=je.x&&C>=je.dist,Ve=je.y&&T>=je.dist;
let R=je.uni;R!=null?ze&&Ve&&(ze=C>=R,Ve=T>=R,!ze&&!Ve&&(T>C?Ve=!0:ze=!0)):je.x&&je.y&&(ze||Ve)&&(ze=Ve=!0);let N,$;ze&&(M.ori==0?(N=Jn,$=be):(N=Zn,$=xe),ko($t(N,$),Be($-N)),Ve||xo(0,k)),Ve&&(M.ori==1?
(N=Jn,$=be):(N=Zn,$=xe),xo($t(N,$),Be($-N)),ze||ko(0,w)),!ze&&!Ve&&(ko(0,0),xo(0,0))}if(je._x=ze,je._y=Ve,r==null){if(f){if(Ms!=null){let[C,T]=Re.scales;Re.values[0]=C!=null?Vt(M.ori==0?be:xe,C):null,
Re.values[1]=T!=null?Vt(M.ori==1?be:xe,T):null}To(yr,o,be,xe,J,O,p)}if(Vn){let C=f&&Re.setSeries,T=Ht.prox;Sn==null?Jt<=T&&zt(sn,eo,!0,C):Jt>T?zt(null,eo,!0,C):sn!=Sn&&zt(sn,eo,!0,C)}}St&&(X.idx=p,Gl()),
u!==!1&&Ue("setCursor")}let an=null;Object.defineProperty(o,"rect",{get(){return an==null&&Co(!1),an}});function Co(r=!1){r?an=null:(an=v.getBoundingClientRect(),Ue("syncRect",an))}function _s(r,u,f,p,h,w,k){
B._lock||ln&&r!=null&&r.movementX==0&&r.movementY==0||(jl(r,u,f,p,h,w,k,!1,r!=null),r!=null?kn(null,!0,!0):kn(u,!0,!1))}function jl(r,u,f,p,h,w,k,C,T){if(an==null&&Co(!1),wn(r),r!=null)f=r.clientX-an.
left,p=r.clientY-an.top;else{if(f<0||p<0){be=-10,xe=-10;return}let[R,N]=Re.scales,$=u.cursor.sync,[j,ie]=$.values,[re,ee]=$.scales,[q,I]=Re.match,we=u.axes[0].side%2==1,Pe=M.ori==0?J:O,We=M.ori==1?J:O,
de=we?w:h,Ae=we?h:w,pt=we?p:f,tt=we?f:p;if(re!=null?f=q(R,re)?c(j,x[R],Pe,0):-10:f=Pe*(pt/de),ee!=null?p=I(N,ee)?c(ie,x[N],We,0):-10:p=We*(tt/Ae),M.ori==1){let xt=f;f=p,p=xt}}T&&(u==null||u.cursor.event.
type==yr)&&((f<=1||f>=J-1)&&(f=Rn(f,J)),(p<=1||p>=O-1)&&(p=Rn(p,O))),C?(fs=f,ps=p,[Jn,Zn]=B.move(o,f,p)):(be=f,xe=p)}let Kl={width:0,height:0,left:0,top:0};function Yl(){Jo(Kl,!1)}let bs,ys,ws,vs;function Ss(r,u,f,p,h,w,k){
ln=!0,ze=Ve=je._x=je._y=!1,jl(r,u,f,p,h,w,k,!0,!1),r!=null&&(et(wr,Cr,ks,!1),To(Ti,o,Jn,Zn,J,O,null));let{left:C,top:T,width:R,height:N}=ye;bs=C,ys=T,ws=R,vs=N}function ks(r,u,f,p,h,w,k){ln=je._x=je._y=
!1,jl(r,u,f,p,h,w,k,!1,!0);let{left:C,top:T,width:R,height:N}=ye,$=R>0||N>0,j=bs!=C||ys!=T||ws!=R||vs!=N;if($&&j&&Jo(ye),je.setScale&&$&&j){let ie=C,re=R,ee=T,q=N;if(M.ori==1&&(ie=T,re=N,ee=C,q=R),ze&&
rn(F,Vt(ie,F),Vt(ie+re,F)),Ve)for(let I in x){let we=x[I];I!=F&&we.from==null&&we.min!=he&&rn(I,Vt(ee+q,I),Vt(ee,I))}Yl()}else B.lock&&(B._lock=!B._lock,kn(u,!0,r!=null));r!=null&&(In(wr,Cr),To(wr,o,be,
xe,J,O,null))}function $u(r,u,f,p,h,w,k){if(B._lock)return;wn(r);let C=ln;if(ln){let T=!0,R=!0,N=10,$,j;M.ori==0?($=ze,j=Ve):($=Ve,j=ze),$&&j&&(T=be<=N||be>=J-N,R=xe<=N||xe>=O-N),$&&T&&(be=be<Jn?0:J),
j&&R&&(xe=xe<Zn?0:O),kn(null,!0,!0),ln=!1}be=-10,xe=-10,pe.fill(null),kn(null,!0,!0),C&&(ln=C)}function xs(r,u,f,p,h,w,k){B._lock||(wn(r),Rl(),Yl(),r!=null&&To(Ai,o,be,xe,J,O,null))}function Cs(){L.forEach(
wp),Ll(o.width,o.height,!0)}Nn(bl,co,Cs);let to={};to.mousedown=Ss,to.mousemove=_s,to.mouseup=ks,to.dblclick=xs,to.setSeries=(r,u,f,p)=>{let h=Re.match[2];f=h(o,u,f),f!=-1&&zt(f,p,!0,!1)},Xe&&(et(Ti,v,
Ss),et(yr,v,_s),et(Mi,v,r=>{wn(r),Co(!1)}),et(Pi,v,$u),et(Ai,v,xs),Dr.add(o),o.syncRect=Co);let Zo=o.hooks=e.hooks||{};function Ue(r,u,f){Vl?So.push([r,u,f]):r in Zo&&Zo[r].forEach(p=>{p.call(null,o,u,
f)})}(e.plugins||[]).forEach(r=>{for(let u in r.hooks)Zo[u]=(Zo[u]||[]).concat(r.hooks[u])});let Ts=(r,u,f)=>f,Re=De({key:null,setSeries:!1,filters:{pub:Hi,sub:Hi},scales:[F,S[1]?S[1].scale:null],match:[
zi,zi,Ts],values:[null,null]},B.sync);Re.match.length==2&&Re.match.push(Ts),B.sync=Re;let Ms=Re.key,Ql=$a(Ms);function To(r,u,f,p,h,w,k){Re.filters.pub(r,u,f,p,h,w,k)&&Ql.pub(r,u,f,p,h,w,k)}Ql.sub(o);
function Bu(r,u,f,p,h,w,k){Re.filters.sub(r,u,f,p,h,w,k)&&to[r](null,u,f,p,h,w,k)}o.pub=Bu;function Iu(){Ql.unsub(o),Dr.delete(o),hn.clear(),Pr(bl,co,Cs),m.remove(),ce?.remove(),Ue("destroy")}o.destroy=
Iu;function Jl(){Ue("init",e,t),os(t||e.data,!1),z[F]?Ul(F,z[F]):Rl(),qo=ye.show&&(ye.width>0||ye.height>0),yn=St=!0,Ll(e.width,e.height)}return S.forEach(ts),L.forEach(_u),n?n instanceof HTMLElement?
(n.appendChild(m),Jl()):n(o,Jl):Jl(),o}Ye.assign=De;Ye.fmtNum=Hr;Ye.rangeNum=yl;Ye.rangeLog=Sl;Ye.rangeAsinh=Br;Ye.orient=Fn;Ye.pxRatio=ue;Ye.join=ff;Ye.fmtDate=Vr,Ye.tzDate=Sf;Ye.sync=$a;{Ye.addGap=lp,
Ye.clipGaps=Cl;let e=Ye.paths={points:Ua};e.linear=qa,e.stepped=ip,e.bars=ap,e.spline=cp}var vp=/^holdfast_protocol_(requests_total|errors_total|request_duration_seconds_bucket)\{(.*)\} (\S+)$/gm,Ya=()=>({requests:0,errors:0,buckets:new Map});function Qa(e,t){let n=new Map;for(let[,o,l,s]of e.
matchAll(vp)){let a=/\bprotocol="([^"]*)"/.exec(l)[1],c=n.get(a)??Ya();if(n.set(a,c),o==="requests_total")c.requests+=Number(s);else if(o==="errors_total")c.errors+=Number(s);else{let d=Number(/\ble="([^"]*)"/.
exec(l)[1].replace("Inf","Infinity"));c.buckets.set(d,(c.buckets.get(d)??0)+Number(s))}}return n.delete("http"),{seconds:t,protocols:n}}function Ja(e,t){let n=new Map;for(let[o,l]of t.protocols){let s=e.
protocols.get(o)??Ya(),a=d=>(l[d]-s[d])/(t.seconds-e.seconds);if(l.requests===0||a("requests")<0||a("errors")<0)continue;let c=[...l.buckets].map(([d,m])=>({bound:d,count:m-(s.buckets.get(d)??0)}));n.
set(o,{requests:a("requests"),errors:a("errors"),p99:Sp(.99,c)})}return{seconds:t.seconds,protocols:n}}function Sp(e,t){let n=e*(t.at(-1)?.count??0);if(n<=0)return null;let o=t.findIndex(({count:a})=>a>=
n),[l,s]=[t[o-1]??{bound:0,count:0},t[o]];return s.bound===1/0?l.bound:l.bound+(s.bound-l.bound)*(n-l.count)/(s.count-l.count)}var kp=2e3,xp=300,Cp=30,eu=160,Za=["#0d9488","#6366f1","#e08a00","#db4a8c","#2b95e0","#65a30d","#a855f7","#e2553d","#a1784a","#7c8798"],Xa={stroke:"#7c8798",font:"11px Inter, system-ui, sans-serif",ticks:{
show:!1},grid:{stroke:"#7c879826",width:1}};async function Tp(e,t){let n=Qa(await ur("metrics",e),Date.now()/1e3);return{reading:n,samples:t?[...t.samples,Ja(t.reading,n)].slice(-xp):[]}}function tu(){
let e=Zt("metrics",Tp,kp);return i(Le,{loaded:e,children:({samples:t})=>i("div",{class:"columns",children:[i(Yr,{title:"Requests per second",samples:t,figure:"requests",format:oo}),i(Yr,{title:"Latenc\
y, 99th percentile",samples:t,figure:"p99",format:lo}),i(Yr,{title:"Errors per second",samples:t,figure:"errors",format:oo})]})})}function Yr({title:e,samples:t,figure:n,format:o}){let l=ht(null),s=ht(
null),[a,c]=me(null),d=[...new Set(t.flatMap(_=>[..._.protocols.keys()].sort()))],m=d.map(_=>t.map(y=>y.protocols.get(_)?.[n]??null));Lo(()=>{let _={setCursor:[v=>c(v.cursor.idx)]},y=s.current=new Ye(
{...Mp(d,o),hooks:_},[],l.current),b=new ResizeObserver(([{contentRect:v}])=>y.setSize({width:v.width,height:eu}));return b.observe(l.current),()=>{b.disconnect(),y.destroy()}},[d.join()]),Lo(()=>s.current.
setData([t.map(_=>_.seconds),...m]),[t]);let g=m.map(_=>_.at(a??-1)??null);return i(oe,{title:e,tools:i("small",{children:["node ",ut().node," only"]}),children:[i("div",{class:"chart",ref:l,"aria-hid\
den":"true"}),i("ul",{class:"legend",children:[d.length===0&&i("li",{children:t.length===0?"Measuring\u2026":"No requests yet"}),g.map((_,y)=>i("li",{children:[i("i",{style:{background:Qr(y)}}),d[y],"\
 ",i("b",{children:_===null?"\u2013":o(_)})]}))]})]})}var Qr=e=>Za[e%Za.length];function Mp(e,t){return{width:300,height:eu,legend:{show:!1},cursor:{y:!1,drag:{x:!1}},scales:{x:{range:({data:[o=[]]})=>{
let l=o[o.length-1]??Date.now()/1e3;return[Math.min(o[0]??l,l-Cp),l]}},y:{range:(o,l,s)=>[0,s*1.15||1]}},axes:[{...Xa,size:26,space:75,values:"{HH}:{mm}:{ss}",grid:{show:!1}},{...Xa,size:54,values:(o,l)=>l.
map(t)}],series:[{},...e.map((o,l)=>({stroke:Qr(l),width:1.75,points:{show:!0,size:3,fill:Qr(l)}}))]}}var Pp=5e3;function nu(){let e=Zt("moves",t=>Promise.all([qt("tables",t),qt("topics",t)]),Pp);return i(oe,{title:"Moves",children:i(Le,{loaded:e,children:([{keyspaces:t},n])=>i(Ee,{titles:["Data","Sta\
te","Progress","Time left"],rows:[...t.filter(({stage:o})=>o).map(Ap),...Lp(n)],empty:"No data is moving between nodes."})})})}function Ap({name:e,stage:t,copied:n,ranges:o,seconds_left:l,waits_for:s}){
return[`Keyspace ${e}`,s.length>0?`waits for node ${s.join(", ")}`:t,o>0?ou(n,o,"range","copied"):"\u2013",l===null?"\u2013":Pn(l)]}function Lp({topics:e,volumes:t,ranges:n,object_ranges:o}){let l=(s,a,c,d)=>a>
0?[[s,"moving",ou(c-a,c,d,"in place"),"\u2013"]]:[];return[...e.flatMap(s=>l(`Topic ${s.name}`,s.moving,s.partitions,"partition")),...l("Objects",t.filter(s=>s.moving).length,t.length,"volume"),...l("\
Index of objects",o.filter(s=>s.moving).length,o.length,"range"),...l("SQL",n.filter(s=>s.moving).length,n.length,"range")]}function ou(e,t,n,o){return i("label",{class:"gauge",children:[i("progress",
{value:e,max:t}),e," of ",Tt(t,n)," ",o]})}function lu({nodes:e,reports:t}){let o=e.toSorted((l,s)=>l.region.localeCompare(s.region)||l.zone.localeCompare(s.zone)).map(l=>{let s=t.find(a=>a.id===l.id);return[i(Y,{children:[i("span",{class:"mut\
ed",children:[l.region," /"]})," ",l.zone]}),i("strong",{children:["Node ",l.id]}),i(Rp,{...l}),i("code",{children:l.addresses.http??l.addresses.node}),s?.leaders??"\u2013",s?i(Ep,{...s}):"\u2013"]});
return i(Ee,{titles:["Zone","Node","State","Address","Leaders","Disk"],rows:o})}function Rp({alive:e,state:t}){return e?t==="member"?i(Me,{tone:"good",children:"live"}):i(Me,{tone:"warning",children:t}):
i(Me,{tone:"bad",children:"down"})}function Ep({disk:e}){if(!e)return i(Y,{children:"in memory"});let{total_bytes:t,free_bytes:n}=e;return i("label",{class:"gauge",children:[i("progress",{max:t,value:t-
n}),Mt(n)," free of ",Mt(t)]})}var Jr=3e3;function ru(){let e=Je("status",Jr),t=Je("nodes",Jr),n=Je("backup",Jr),o=t.data?.nodes.filter(a=>a.state!=="gone"),l=e.data?.nodes??[],s=l.flatMap(a=>a.disk?.free_bytes??[]);return i(Y,{children:[
i(Ze,{title:"Overview",about:`The cluster as node ${ut().node} sees it.`}),i(Le,{loaded:e,children:a=>i(Dp,{...a})}),i("div",{class:"figures",children:[i(pn,{title:"Live nodes",value:o&&`${o.filter(a=>a.
alive).length} of ${o.length}`,about:o&&`In ${Tt(new Set(o.map(a=>`${a.region}/${a.zone}`)).size,"zone")}`}),i(pn,{title:"Raft leaders",value:e.data&&ri(l.map(a=>a.leaders)),about:"On the nodes that a\
nswer"}),i(pn,{title:"Free space",value:s.length>0?Mt(Math.min(...s)):void 0,about:"On the node that has the least"}),i(dr,{report:n.data})]}),i(tu,{}),i(oe,{title:"Nodes by zone",children:i(Le,{loaded:t,
children:()=>i(lu,{nodes:o,reports:l})})}),i(nu,{})]})}function Dp({problems:[e,...t],warnings:n,advice:o,survival:l}){let s=a=>a.length>0&&i("ul",{children:a.map(c=>i("li",{children:i(An,{text:c})}))});
return e?i(jt,{tone:"bad",title:i(An,{text:`the cluster is not healthy: ${e}`}),children:[s([...t,...n]),o.length>0&&i("strong",{children:"What to do"}),s(o)]}):i(jt,{tone:"good",title:"The cluster is\
 healthy.",children:[l&&i(An,{text:l.summary}),s([...l?.obstacles??[],...n])]})}function su(){let{node:e,listeners:t}=ut(),n=Je("settings"),o=({name:l,value:s,default:a,range:c,about:d})=>[i("div",{class:"prose",children:[i("code",{children:l}),i("p",{class:"muted",children:i(An,
{text:d})})]}),i(Y,{children:[s," ",s!==a&&i(Me,{children:"changed"})]}),a,i(Fe,{label:"Change",submit:({value:m})=>Ke(`settings/${l}/${encodeURIComponent(m||"default")}`).then(n.reload),children:[i("\
label",{children:[l,c?i("input",{name:"value",type:"number",min:c[0],max:c[1],placeholder:`${a}`}):i("input",{name:"value"})]}),i("small",{children:[c&&`From ${c[0]} to ${c[1]}. `,"An empty field rest\
ores the default."]})]})];return i(Y,{children:[i(Ze,{title:"Settings",about:"A change applies to all nodes, without a restart."}),i(oe,{title:"Cluster-wide settings",children:i(Le,{loaded:n,children:({
settings:l})=>i(Ee,{titles:["Setting","Value","Default","Actions"],rows:l.map(o)})})}),i(oe,{title:`Listeners of node ${e}`,children:i(Ee,{titles:["Protocol","Address","TLS"],rows:t.map(({protocol:l,address:s,
tls:a})=>[l,i("code",{children:s}),a])})})]})}var Np=["select","modify","create","alter","drop","describe","authorize"],Op={"data:postgresql:DATABASE/*":"SQL tables","keyspace:NAME":"CQL tables","data:kafka:topic/NAME":"a topic","data:kafka:group\
/NAME":"a consumer group","data:objects:BUCKET/*":"a bucket","znodes:/PATH":"znodes","keys:PREFIX*":"keys of etcd",cluster:"nodes, settings and metrics"};function Zr(){return i("label",{children:["Pas\
sword",i("input",{name:"password",type:"password",autocomplete:"new-password",required:!0})]})}function iu(e){let{name:t,login:n,superuser:o}=e.role,l=n?"This user has its own grants, and those of its\
 roles.":"The members of this role have its grants.",s=()=>e.change({drop_role:{name:t}}).then(()=>location.assign(gt("users")));return i(Y,{children:[i(Ze,{title:Ce(t),about:o?"A superuser may do eve\
rything.":l,children:[n&&i(Fe,{label:"Set password",submit:({password:a})=>Ke("access/password",{name:t,password:a}),children:i(Zr,{})}),i(Fe,{label:"Drop",kind:"danger",submit:s,children:i("p",{children:[
Ce(t)," will be dropped, and lose its grants, connections and locks."]})})]}),i(Fp,{...e}),i($p,{...e})]})}function Fp({role:e,change:t}){let o=i(Fe,{label:"Grant",kind:"primary",submit:async({resource:s,
...a})=>{let c=Object.keys(a);if(c.length===0)throw new Error("Choose at least one permission.");await t({grant:{role:e.name,resource:s,permissions:c}})},children:[i("label",{children:["Resource",i("i\
nput",{name:"resource",required:!0})]}),i("small",{children:Object.entries(Op).map(([s,a])=>i("p",{children:[i("code",{children:s})," \u2013 ",a]}))}),i("div",{class:"row",children:Np.map(s=>i("label",
{class:"row",children:[i("input",{type:"checkbox",name:s}),s]}))})]}),l=e.grants.map(({resource:s,permissions:a})=>[i("code",{class:"clipped",children:Ce(s)}),i("div",{class:"row",children:a.map(c=>i(
Me,{children:c.toLowerCase()}))}),i(Fe,{label:"Revoke",kind:"danger",submit:()=>t({revoke:{role:e.name,resource:s,permissions:a}}),children:i("p",{children:Ce(`${e.name} will lose its own permissions \
on ${s}.`)})})]);return i(oe,{title:"Grants",tools:o,children:i(Ee,{titles:["Resource","Permissions","Actions"],rows:l,empty:"No grants."})})}function $p({role:{name:e,member_of:t},roles:n,change:o}){
let l=n.filter(({name:c})=>c!==e&&!t.includes(c)),s=l.length>0&&i(Fe,{label:"Join role",submit:({role:c})=>o({grant_role:{role:c,member:e}}),children:i("label",{children:["Role",i("select",{name:"role",
required:!0,children:[i("option",{}),l.map(({name:c})=>i("option",{value:c,children:Ce(c)}))]})]})}),a=t.map(c=>[i("a",{class:"clipped",href:gt("users",c),children:Ce(c)}),i(Fe,{label:"Leave",kind:"da\
nger",submit:()=>o({revoke_role:{role:c,member:e}}),children:i("p",{children:Ce(`${e} will lose the grants of ${c}.`)})})]);return i(oe,{title:"Member of",tools:s,children:i(Ee,{titles:["Role","Action\
s"],rows:a,empty:"No roles."})})}function au({selected:e}){let{user:t}=ut(),n=Je("access"),o=c=>Ke("access",c).then(n.reload),l=n.data?.roles??[],s=l.find(c=>c.name===e);return s?i(iu,{role:s,roles:l,change:o}):i(Y,{children:[i(Ze,{title:"\
Users and grants",about:"A user has the same name, password and grants in all protocols.",children:[i(Fe,{label:"Add role",submit:({name:c})=>o({create_role:{name:c}}),children:i("label",{children:["N\
ame",i("input",{name:"name",required:!0})]})}),i(Fe,{label:"Add user",kind:"primary",submit:async({name:c,password:d,superuser:m})=>{await o({create_role:{name:c,login:!0,superuser:!!m}}),await Ke("ac\
cess/password",{name:c,password:d}).catch(g=>{throw new Error(`The user was added without a password: ${g.message}`)})},children:[i("label",{children:["Name",i("input",{name:"name",autocomplete:"off",
required:!0})]}),i(Zr,{}),i("label",{class:"row",children:[i("input",{name:"superuser",type:"checkbox"}),"Superuser, who may do everything"]})]})]}),!t&&i(jt,{tone:"warning",title:"This node does not \
ask for a login.",children:i("p",{children:["Start it with ",i("code",{children:"--set auth.required=true"})," to apply the grants to all clients."]})}),i(oe,{title:"Users and roles",children:i(Le,{loaded:n,
children:()=>i(Ee,{titles:["Name","Kind","Member of","Own grants"],rows:l.map(Bp),empty:"No users yet."})})})]})}function Bp(e){return[i("a",{class:"clipped",href:gt("users",e.name),children:Ce(e.name)}),
i(Me,{children:e.superuser?"superuser":e.login?"user":"role"}),i("span",{class:"clipped",children:Ce(e.member_of.join(", "))||"\u2013"}),e.superuser?"everything":Tt(e.grants.length,"resource")]}function Ip(e){let t=[{name:"overview",title:"Overview",icon:"pulse",show:()=>i(ru,{})},{name:"backups",title:"Restore points",icon:"clock",show:()=>i(ai,{})},{name:"settings",title:"Settings",icon:"s\
liders",show:()=>i(su,{})}],n=di.filter(o=>e.models.includes(o.protocol));return{...e.may_describe_cluster&&{Cluster:t},Data:n.map(o=>({...o,show:l=>i(vi,{model:o,path:l},o.name)})),Access:[{name:"use\
rs",title:"Users and grants",icon:"user",show:([o])=>i(au,{selected:o})}]}}function uu(){let e=ut(),t=ci(),[n,...o]=t,[l,s]=me(!1),a=ht(null),c=Ip(e),d=Object.values(c).flat().find(m=>!n||m.name===n);
return no(()=>{document.title=`${d?.title??"No such page"} \xB7 Holdfast`,s(!1),a.current.focus({preventScroll:!0}),scrollTo(0,0)},[t]),i("div",{class:"shell",children:[i("aside",{class:l?"open":"",children:[
i("header",{children:[i(fn,{}),i("button",{class:"menu","aria-expanded":l,onClick:()=>s(!l),children:"Menu"})]}),i("nav",{"aria-label":"Pages",children:Object.entries(c).map(([m,g])=>i("div",{children:[
i("p",{children:m}),g.map(_=>i("a",{href:gt(_.name),"aria-current":_===d&&"page",children:[i(Gt,{name:_.icon}),_.title]}))]}))}),i("footer",{children:[i(fl,{}),e.user&&i("button",{onClick:oi,children:[
i(Gt,{name:"user"}),i("span",{class:"clipped",children:["Log out ",e.user]})]}),i("small",{children:["Node ",e.node," \xB7 version ",e.version]})]})]}),i("main",{ref:a,tabIndex:-1,children:d?.show(o)??
i(Ze,{title:"No such page",about:"This page does not exist, or you may not see it."})})]})}var Hp=2e3,zp=5e3;function Vp(){let{data:e,error:t,reload:n}=Zt("session",()=>qt("session",AbortSignal.timeout(zp)),Hp),o=ht(null),l=e||t?.status===401;l&&(o.current={answer:e,time:new Date});let{answer:s,
time:a}=o.current??{},c=s&&"demo"in s;return i(Y,{children:[t&&!l&&i(Up,{subject:c?"The demo":"The node",since:a}),i("div",{hidden:!l,children:[a&&!s&&i(ii,{onLogin:n}),c&&i(si,{}),s&&!c&&i(pr.Provider,
{value:s,children:i(uu,{})})]})]})}function Up({subject:e,since:t}){return i("main",{class:"centered",children:[i(fn,{}),i(jt,{tone:"bad",title:`${e} at ${location.host} does not answer.`,children:[t&&
i("p",{children:["Its last answer came at ",t.toLocaleTimeString(),". Its figures are outdated, so they are hidden."]}),i("p",{children:"This page keeps trying. In a cluster, every other node serves t\
he console too."})]})]})}zs(i(Vp,{}),document.getElementById("console"));})();
