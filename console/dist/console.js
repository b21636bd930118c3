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
"use strict";(()=>{var ae,Ps,Bu,un,Jl,ol,As,Xo,Ls,er,Zl,Rs,To=Symbol.for("pv"),ll={},rl=[],Hu=/^m(i|n|o|s|text|space)$/,Es=Array.isArray,Ds=rl.slice,Tn=Object.assign;function Cn(e){e&&e.parentNode&&e.remove()}function el(e,t,n,o,l){var s={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:To,__v:l||++Ps,__i:-1,__u:0};return!l&&ae.vnode&&ae.vnode(s),s}function Y(e){return e.children}function tl(e,t){this.props=e,this.context=t,this.__g=0}function Mn(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&n.__e)return n.__e;if(typeof e.type!=
"function"||e.props.__P)return null}return e.__&&Mn(e.__,e.__i+1)}function Xl(e){(8&e.__g||(e.__g|=8,un.push(e),ol++))&&Jl==ae.debounceRendering||((Jl=ae.debounceRendering)||queueMicrotask)(Ns)}function Ns(){
try{for(var e,t,n,o,l,s,a,c=1;un.length;)if(ae.__k&&ae.__k(),un.length>c&&un.sort(As),e=un.shift(),c=un.length,e&&8&e.__g&&(l=e.__P)&&(o=(t=e.__v).__e,s=[],a=[],(n=Tn({constructor:To},t)).__v=t.__v+1,
ae.vnode&&ae.vnode(n),tr(l,n,t,e.__n,l.namespaceURI,32&t.__u?[o]:null,s,o||Mn(t),32&t.__u,a),n.__v=t.__v,n.__.__k[n.__i]=n,Hs(s,n,a),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=
null,n.__k.some(function(d){return d&&(n.__e=d.__e)})}finally{(ol=un.length)&&(Jl||queueMicrotask)(Ns)}}function Os(e,t,n,o,l,s,a,c,d,m,_){var h,b,w,k,A,P,E,v=o.__k||rl;for(Es(t)||(t=[t]),d=$u(n,t,v,d,
P=t.length),h=0;h<P;h++)(w=n.__k[h])!=null&&(b=~w.__i&&v[w.__i]||ll,w.__i=h,E=tr(e,w,b,l,s,a,c,d,m,_),k=w.__e,(b.ref!=w.ref||8&b.__u)&&(b.ref&&nr(b.ref,null,w,b),w.ref&&_.push(w.ref,w.__c||k,w)),A=A||
k,!(4&w.__u)||w.__v&&d&&d==b.__e&&typeof w.type=="function"?typeof w.type=="function"&&E!==void 0?d=E:k&&(d=k.nextSibling):d=Fs(w,d,e,!b.__v),b.__&&(b.__=b.__e=null),w.__u&=-21);return n.__e=A,d}function $u(e,t,n,o,l){
var s,a,c,d,m,_,h,b,w,k=n.length,A=k,P=0,E=0,v=e.__k=Array(l);for(s=0;s<l;s++)(a=t[s])!=null&&typeof a!="boolean"&&typeof a!="function"?(typeof a!="object"||a.constructor===String?a=v[s]=el(null,a):Es(
a)?a=v[s]=el(Y,{children:a}):a.constructor===To&&a.__b?a=v[s]=el(a.type,a.props,a.key,a.ref,a.__v):v[s]=a,d=s+P,a.__=e,a.__b=e.__b+1,c=null,~(m=a.__i=Iu(a,n,d,A))&&(A--,(c=n[m])&&(c.__u|=2)),c&&c.__v?
(a.__u|=16,m==d-1?P--:m==d+1?P++:m!=d&&(m>d?P--:P++,E=1)):(~m||(l>k?P--:l<k&&P++),typeof a.type!="function"&&(a.__u|=4))):v[s]=null;if(E){for(_=[],h=[],s=0;s<l;s++)if((a=v[s])&&16&a.__u){for(P=0,b=_.length;P<
b;)_[w=P+b>>1]<a.__i?P=w+1:b=w;_[P]=a.__i,h[s]=P+1}for(P=_.length;s--;)h[s]&&(h[s]==P?P--:v[s].__u|=4)}if(A)for(s=0;s<k;s++)!(c=n[s])||2&c.__u||(c.__e==o&&(o=Mn(c)),or(c,c));return o}function Fs(e,t,n,o){
var l,s,a,c,d;if(typeof e.type=="function"){if(e.props.__P)return t;if(l=e.__k)for(s=0;s<l.length;s++)(a=l[s])&&(a.__=e,t=Fs(a,t,n,!1));return t}for(t&&!t.parentNode&&(t=Mn(e))&&!t.parentNode&&(t=null),
c=e.__e,d=t;d&&d.nodeType==8;)d=d.nextSibling;for(c!=d&&(!o&&n.moveBefore&&c.parentNode?n.moveBefore(c,t):n.insertBefore(c,t||null)),t=c;(t=t&&t.nextSibling)&&t.nodeType==8&&!t.data.startsWith("$s");)
;return t}function Iu(e,t,n,o){var l,s=e.key,a=e.type,c=t[n],d=c&&!(2&c.__u);if(c===null&&s==null||d&&s==c.key&&a==c.type)return n;if(o>(d?1:0)){for(l=n-1;l>=0;l--)if((c=t[l])&&!(2&c.__u)&&s==c.key&&a==c.type)return l;
for(l=n+1;l<t.length;l++)if((c=t[l])&&!(2&c.__u)&&s==c.key&&a==c.type)return l}return-1}function Ms(e,t,n){n==null&&(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function Zo(e,t,n,o,l){var s,a;if(t=="sty\
le")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.cssText=o=""),o)for(t in o)n&&t in n||Ms(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Ms(e.style,t,n[t])}else if(t[0]=="o"&&
t[1]=="n")typeof n!="function"&&(n=null),(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(a=Zl[t]||(Zl[t]=zu(t)),(e.__a||(e.__a={}))[t]=er,s=t!=(t=t.replace(Ls,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,a,s):e.removeEventListener(t,a,s));else{if(l=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!="width"&&t!="height"&&t!="href"&&t!="l\
ist"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?
e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function zu(e){return function(t){var n=this.__e;if(n){if(n=n[e],t[Xo]==null)t[Xo]=er++;else if(t[Xo]<this.__a[e])return;return n(ae.event?
ae.event(t):t)}}}function tr(e,t,n,o,l,s,a,c,d,m){var _,h,b,w,k,A,P,E,v,L,x,K,F,Q,U,Z,V,M,W=t.type;if(t.constructor!==To)return null;128&n.__u&&(d=32&n.__u,_=n.__c.__z)&&(t.__u|=d,h=s=[],_.nodeType==8?
c=nl(_,s):s.push(_),c=s[0]||c),(_=ae.__b)&&_(t);e:if(typeof W=="function"){b=a.length;try{if(E=t.props,v=(_=W.prototype)&&_.render,L=(_=W.contextType)&&o[_.__c],x=_?L?L.props.value:_.__:o,(w=n.__c)?(t.
__c=w,2&w.__g&&(w.__g|=1)):(v?t.__c=w=new W(E,x):(t.__c=w=new tl(E,x),w.constructor=W,w.render=Uu),L&&L.sub(w),w.state||(w.state={}),w.__n=o,w.__g|=8,w.__h=[],w.__k=[]),v&&(w.__s||(w.__s=w.state),W.getDerivedStateFromProps&&
(w.__s==w.state&&(w.__s=Tn({},w.__s)),Tn(w.__s,W.getDerivedStateFromProps(E,w.__s)))),k=w.props,A=w.state,w.__v=t,n.__c){if(E!==k&&v&&!W.getDerivedStateFromProps&&w.componentWillReceiveProps&&w.componentWillReceiveProps(
E,x),t.__v==n.__v&&!(8&w.__g)||!(4&w.__g)&&w.shouldComponentUpdate&&w.shouldComponentUpdate(E,w.__s,x)===!1){t.__v!=n.__v&&(w.props=E,w.state=w.__s,w.__g&=-9),t.__e=n.__e,t.__k=n.__k,t.__k.some(function(D){
D&&(D.__=t)}),rl.push.apply(w.__h,w.__k),w.__k=[],w.__h.length&&a.push(w),c=Mn(n);break e}w.componentWillUpdate&&w.componentWillUpdate(E,w.__s,x),v&&w.componentDidUpdate&&w.__h.push(function(){w.componentDidUpdate(
k,A,P)})}else v&&!W.getDerivedStateFromProps&&w.componentWillMount&&w.componentWillMount(),v&&w.componentDidMount&&w.__h.push(w.componentDidMount);w.context=x,w.props=E,w.__P=e,w.__g&=-5,K=ae.__r,F=v?
1:25;do w.__g&=-9,K&&K(t),_=w.render(w.props,w.state=w.__s,w.context);while(8&w.__g&&--F);v&&(rl.push.apply(w.__h,w.__k),w.__k=[]),w.state=w.__s,w.getChildContext&&(o=Tn({},o,w.getChildContext())),v&&
n.__c&&w.getSnapshotBeforeUpdate&&(P=w.getSnapshotBeforeUpdate(k,A)),Q=_&&_.type===Y&&_.key==null?_.props.children:_,E.__P&&(_=c,l=(e=E.__P).namespaceURI,d=s=null,n.props&&n.props.__P!=e&&(n.__k.some(
function(D){D&&or(D,D)}),n.__k=null),c=n.__k&&Mn(n,0)),c=Os(e,Q,t,n,o,l,s,a,c,d,m),E.__P&&(t.__e=null,c=_),t.__u&=-161,h&&h.some(Cn),w.__h.length&&a.push(w),1&w.__g&&(w.__g&=-4)}catch(D){if(a.length=b,
t.__v=null,d||s)if(D&&D.then){if(t.__u|=128|d,s){for(~(V=s.indexOf(c||void 0))||(V=s.length);(M=s[V-1])&&M.nodeType==8;)V--;for(;V<s.length;V++)if(M=s[V])if(s[V]=null,U){if(M==Z)break}else{if(M.nodeType!=
8)break;M.data.startsWith("$s")&&(Z=nl(U=M))}}if(!U){for(;c&&c.nodeType==8&&c.nextSibling;)c=c.nextSibling;U=c}(_=nl(U=t.__c.__z||(t.__c.__z=U)))?(t.__e=U,c=_):t.__e=c,c=c&&c.nextSibling}else s&&s.some(
Cn);else t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(G){G&&(G.__=t)}),D&&D.then||Bs(t),(_=n.__c)&&_.__v!=t&&((t.__c=_).__v=t),ae.__e(D,t,n)}}else c=t.__e=Vu(n.__e,t,n,o,l,s,a,d,m,e);return(_=
ae.diffed)&&_(t),c}function nl(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}
t&&t.push(e)}}function Bs(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(Bs))}function Hs(e,t,n){for(var o=0;o<n.length;)nr(n[o++],n[o++],n[o++]);ae.__c&&ae.__c(t,e),e.some(function(l){try{e=l.__h,l.__h=
[],e.some(function(s){s.call(l)})}catch(s){ae.__e(s,l.__v)}})}function Vu(e,t,n,o,l,s,a,c,d,m){var _,h,b,w,k,A,P,E,v=n.props||ll,L=t.props,x=t.type;if(x=="svg"?l="http://www.w3.org/2000/svg":x=="math"?
l="http://www.w3.org/1998/Math/MathML":l||(l="http://www.w3.org/1999/xhtml"),s){for(_=0;_<s.length;_++)if((k=s[_])&&(x?k.localName==x:k.nodeType==3)){e=k,s[_]=null;break}}if(!e){if(E=m.ownerDocument||
document,!x)return E.createTextNode(L);e=E.createElementNS(l,x,L.is?L:m),c&&(ae.__m&&ae.__m(t,s),c=!1),s=null}if(x){if(m=x=="template"&&e.content||e,s=x=="textarea"&&L.defaultValue!=null?null:s&&Ds.call(
m.childNodes),!c&&s)for(v={},_=0;_<e.attributes.length;_++)v[(k=e.attributes[_]).name]=k.value;for(_ in v)k=v[_],_=="dangerouslySetInnerHTML"?b=k:_=="children"||_ in L||_=="value"&&"defaultValue"in L||
_=="checked"&&"defaultChecked"in L||Zo(e,_,null,k,l);for(_ in L)k=L[_],_=="children"?w=k:_=="dangerouslySetInnerHTML"?h=k:_=="value"?A=k:_=="checked"?P=k:c&&typeof k!="function"||v[_]===k||Zo(e,_,k,v[_],
l);h?(c||b&&(h.__html==b.__html||h.__html==e.innerHTML)||(e.innerHTML=h.__html),t.__k=[]):(b&&(e.textContent=""),(x=="foreignObject"||l=="http://www.w3.org/1998/Math/MathML"&&Hu.test(x))&&(l="http://w\
ww.w3.org/1999/xhtml"),Os(m,w,t,n,o,l,s,a,s?s[0]:n.__k&&Mn(n,0),c,d),s&&s.some(Cn)),c&&x!="textarea"||(_="value",x=="progress"&&A==null?e.removeAttribute(_):A==null||A===e[_]&&(x!="progress"||A)||Zo(e,
_,A,v[_],l),_="checked",P!=null&&P!=e[_]&&Zo(e,_,P,v[_],l))}else v===L||c&&e.data==L||(e.data=L);return e}function nr(e,t,n,o){try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&
(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(l){ae.__e(l,n)}}function or(e,t,n){var o,l,s,a;if(ae.unmount&&ae.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||nr(o,null,t,e),o=e.
__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(c){ae.__e(c,t)}o.__P=o.__n=null}if(o=e.__k)for(a=0;a<o.length;a++)o[a]&&or(o[a],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.
__c)&&(o=o.__z)&&(l=nl(o,s=[]))&&(o==e.__e&&s.some(Cn),Cn(l),Cn(o)),Cn(e.__e)),e.__e=e.__c=e.__=null}function Uu(e,t,n){return this.constructor(e,n)}function $s(e,t){var n,o,l,s;ae.__&&ae.__(e,t),t.nodeType==
9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=el(Y,{children:[e]}),l=[],s=[],tr(t,t.__k,o||ll,ll,t.namespaceURI,o?null:t.firstChild?Ds.call(t.childNodes):null,l,o?o.__e:t.firstChild,n,s),
Hs(l,t.__k,s),t.__k.props.children=null}function Is(e){function t(n){var o,l;return this.getChildContext||(o=new Set,(l={})[t.__c]=this,this.getChildContext=function(){return l},this.shouldComponentUpdate=function(s){this.props.value!=s.value&&
o.forEach(function(a){a.__g|=4,Xl(a)})},this.sub=function(s){o.add(s);var a=s.componentWillUnmount;s.componentWillUnmount=function(){o.delete(s),a&&a.call(s)}}),n.children}return t.__c="__cC"+Rs++,t.__=
e,t.Provider=(t.Consumer=function(n,o){return n.children(o)}).contextType=t,t}ae={__e:function(e,t,n,o){for(var l,s,a;t=t.__;)if((l=t.__c)&&(t=l.__v)&&!(1&l.__g)){l.__g|=4;try{if((a=(s=l.constructor)&&s.getDerivedStateFromError)&&l.setState(s.getDerivedStateFromError(e)),l.componentDidCatch&&
(l.componentDidCatch(e,o||{}),a=1),a&&8&l.__g)return void(l.__g|=2)}catch(c){e=c}}throw ol=0,e}},Ps=0,Bu=function(e){return e!=null&&e.constructor===To},tl.prototype.setState=function(e,t){var n=this.
__s;n&&n!=this.state||(n=this.__s=Tn({},this.state)),typeof e=="function"&&(e=e(Tn({},n),this.props)),e&&(Tn(n,e),this.__v&&(t&&this.__k.push(t),Xl(this)))},tl.prototype.forceUpdate=function(e){this.__v&&
(this.__g|=4,e&&this.__h.push(e),Xl(this))},tl.prototype.render=Y,un=[],ol=0,As=function(e,t){return e.__v.__b-t.__v.__b},Xo=Symbol(),Ls=/(PointerCapture)$|Capture$/i,er=0,Zl={},Rs=0;var Ks,lt,zs,lr=Object.is,sl=0,Ys=[],il=[],qe=ae,Vs=qe.__r,Us=qe.diffed,Ws=qe.__c,qs=qe.unmount;function Po(e){var t=Ks++;qe.__h&&qe.__h(lt,t,sl||e),sl=0;var n=lt.__H||(lt.__H={__:[],__h:[]});return n.
__[t]||(n.__[t]={})}function ge(e){return sl=1,Wu(Zs,e)}function Wu(e,t,n){var o,l=Po(2);return l.t=e,l.__c||(l.__=[n?n(t):Zs(void 0,t),function(s){var a=(l.__N||l.__)[0],c=l.t(a,s);lr(a,c)||(l.__N=[c,
l.__[1]],l.__c.setState({}))}],l.__c=lt,lt.__f||(lt.__f=!0,lt.shouldComponentUpdate=(o=lt.shouldComponentUpdate,function(s,a,c){var d=this.__H;if(!d)return!0;var m=!1,_=this.props!=s;if(d.__.some(function(b){
b.__N&&(m=!0,lr(b.__[0],b.__N[0])||(_=!0))}),o){var h=o.call(this,s,a,c);return m?h||_:h}return!m||_}))),l.__}function Ao(e,t){var n=Po(3);!qe.__s&&sr(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,lt.__H.__h.push(
n))}function Xn(e,t){var n=Po(4);!qe.__s&&sr(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,lt.__h.push(n))}function ht(e){return sl=5,qu(function(){return{current:e}},[])}function qu(e,t){var n=Po(7);return sr(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function Qs(e){var t=lt.context[e.__c],n=Po(9);return n.c=e,t?(n.__==null&&(n.__=!0,t.sub(lt)),t.props.value):e.__}function Js(e){for(var t,n=[],o=function(){try{Mo(t)}catch(l){e?qe.__e(l,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw l},n.push(t))}};t=il.shift();)o();il=n}function Gu(){var e;do for(Js(1);e=Ys.shift();){
var t=e.__H;if(e.__P&&t)try{t.__h.some(Mo),t.__h.some(rr),t.__h=[]}catch(n){t.__h=[],qe.__e(n,e.__v)}}while(il.length)}qe.__k=Js,qe.__r=function(e){Vs&&Vs(e);var t=e.__c,n=t.__H;n&&(lt==t?t.__h=[]:(n.
__h.some(Mo),n.__h.some(rr)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),lt=t,Ks=0},qe.diffed=function(e){Us&&Us(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&js(Ys.push(t)),t.
__H.__.some(function(n){n.u&&(n.__H=n.u)})),lt=null},qe.__c=function(e,t){t.some(function(n){try{n.__h.some(Mo),n.__h=n.__h.filter(function(o){return!o.__||rr(o)})}catch(o){n.__h=[function(){throw o}]}}),
Ws&&Ws(e,t)},qe.unmount=function(e){qs&&qs(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(l){try{if(l.__P&&l.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}l.__P=n,js(
il.push(l))}else Mo(l)}catch(s){t=s}}),o.__H=void 0,t&&qe.__e(t,o.__v))};var Gs=typeof requestAnimationFrame=="function";function ju(e){var t=function(){clearTimeout(n),Gs&&cancelAnimationFrame(o),setTimeout(
e)},n=setTimeout(t,35),o=Gs&&requestAnimationFrame(t)}function js(e){e!=1&&zs==qe.requestAnimationFrame||((zs=qe.requestAnimationFrame)||ju)(Gu)}function Mo(e){var t=e.__c;typeof t=="function"&&(e.__c=
void 0,t())}function rr(e){e.__c=e.__()}function sr(e,t){return!e||e.length!=t.length||t.some(function(n,o){return!lr(n,e[o])})}function Zs(e,t){return typeof t=="function"?t(e):t}var Lo="token";var al=class extends Error{constructor(n,o){super(n);this.status=o}status};async function ir(e,t){let n=sessionStorage.getItem(Lo),o={"x-holdfast-order":"1",...n&&{authorization:`Bearer ${n}`}},l=()=>{
let d=t.method==="POST"?" The request may or may not have taken effect.":"";throw new al(`The node does not answer.${d}`,null)},s=await fetch(e,{...t,headers:o,cache:"no-store"}).catch(l),a=await s.text().
catch(l);if(s.ok)return a;s.status===401&&n===sessionStorage.getItem(Lo)&&sessionStorage.removeItem(Lo);let c=s.headers.get("content-type")?.startsWith("application/json");throw new al(c?JSON.parse(a).
error:a||`HTTP status ${s.status}`,s.status)}function ar(e,t){return ir(e,{signal:AbortSignal.any([t,AbortSignal.timeout(35e3)])})}async function Wt(e,t){return JSON.parse(await ar(e,t))}async function Qe(e,t){
return JSON.parse(await ir(e,{method:"POST",body:JSON.stringify(t),signal:AbortSignal.timeout(35e3)}))}var Xs=(e,t)=>ir(e,{method:"POST",body:t});async function ei(e,t){let{token:n}=await Qe("login",{
name:e,password:t});sessionStorage.setItem(Lo,n)}function ti(){sessionStorage.removeItem(Lo),location.assign(location.pathname)}var Ku=new Intl.NumberFormat("en",{notation:"compact",maximumSignificantDigits:3}),eo=e=>Ku.format(e),qt=(e,t)=>`${e} ${t}${e===1?"":"s"}`,to=e=>e<1?`${eo(e*1e3)} ms`:`${eo(e)} s`,no=e=>e.replace("T",
" ").replace("Z"," UTC"),ni=e=>e.charAt(0).toUpperCase()+e.slice(1).replace(/\.?\s*$/,"."),oi=e=>e.reduce((t,n)=>t+n,0);function Tt(e){let t=["B","kB","MB","GB","TB","PB"],n=Math.max(0,t.findLastIndex(
(o,l)=>e>=.9995*1e3**l));return`${eo(e/1e3**n)} ${t[n]}`}function oo(e){let t=Object.entries({days:86400,h:3600,min:60}),[n,o]=t.find(([,l])=>e>=2*l)??["s",1];return`${Math.max(0,Math.floor(e/o))} ${n}`}
function Ce(e){let t=n=>`\\u${n.charCodeAt(0).toString(16).padStart(4,"0")}`;return e.replace(/(?![\t\n])[\p{Cc}\p{Bidi_Control}]/gu,t)}function Zt(e,t,n){let[o,l]=ge({}),[s,a]=ge(0);return Ao(()=>{let c=new AbortController,{signal:d}=c,m=async _=>{let h=await t(d,_).then(b=>({data:b}),b=>({error:b}));d.aborted||(l({key:e,...h}),n&&h.
error?.status!==403&&setTimeout(()=>d.aborted||m(h.data),n))};return m(),()=>c.abort()},[e,s,n]),{...o.key===e&&o,reload:()=>a(c=>c+1)}}function Je(e,t){return Zt(e,n=>Wt(e,n),t)}function cn(){let[e,t]=ge(
{});return{...e,run:o=>{e.isBusy||(t({isBusy:!0}),o().then(()=>t({}),l=>t({error:l})))}}}var Yu=Symbol.for("pv"),Qu=0;function i(e,t,n,o,l,s){t||(t={});var a,c,d=t;if("ref"in d&&typeof e!="function")for(c in d={},t)c=="ref"?a=t[c]:d[c]=t[c];var m={type:e,props:d,key:n,ref:a,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Yu,
__v:--Qu,__i:-1,__u:0};return(l||s)&&(m.__source=l,m.__self=s),ae.vnode&&ae.vnode(m),m}var ul="M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2",Ju={logo:"M5.25 4.5v7M10.75 4.5v7M5.25 8h5.5",pulse:"M1 8h3l2-5 4 10 2-5h3",clock:`${ul}M8 5v3l2 2`,sliders:"M2 4h12M2 8h12M2 12h12M5 2.5v3M11 6.5v3M7 10.5v3",
database:"M3 4c0-2.6 10-2.6 10 0S3 6.6 3 4v8c0 2.6 10 2.6 10 0V4M3 8c0 2.6 10 2.6 10 0",table:"M2 3h12v10H2zM2 6.5h12M6 3v10",log:"M2 4v8M5 4v8M8 8h6M11 5l3 3-3 3",group:"M2 8h12M14 3H9L6 8l3 5h5",bucket:"\
M2 3h12l-2 11H4zM3 6.5h10",tree:"M2 2h5v3H2zM4.5 5v8H13M4.5 9H13",key:"M5 5a3 3 0 1 0 0 6 3 3 0 0 0 0-6M8 8h6v3M11.5 8v2",user:"M8 2a3 3 0 1 0 0 6 3 3 0 0 0 0-6M2.5 14c1-4.5 10-4.5 11 0",theme:`${ul}v\
12M8 5h5M8 8h6M8 11h5`,good:`${ul}M5.5 8l2 2 3-4`,warning:"M8 2l6.5 12h-13zM8 6.5v3M8 11.7v.1",bad:`${ul}M6 6l4 4M10 6l-4 4`};function Gt({name:e}){return i("svg",{class:"icon",viewBox:"0 0 16 16","ar\
ia-hidden":"true",children:i("path",{d:Ju[e]})})}function fn(){return i("span",{class:"brand",children:[i(Gt,{name:"logo"}),"Holdfast"]})}function Ze({title:e,about:t,children:n}){return i("header",{class:"heading",children:[i("div",{children:[i("h1",
{children:e}),i("p",{class:"muted",children:t})]}),i("div",{class:"row",children:n})]})}function re({title:e,tools:t,children:n}){return i("section",{class:"card","aria-label":typeof e=="string"?e:void 0,
children:[i("header",{children:[i("h2",{children:e}),i("div",{class:"row",children:t})]}),n]})}function pn({title:e,value:t,about:n}){return i("section",{class:"card figure","aria-label":e,children:[i(
"span",{class:"muted",children:e}),i("strong",{children:t??"\u2013"}),i("small",{children:n})]})}function Oe({titles:e,rows:t,empty:n}){return t.length===0?i("p",{class:"empty",children:n}):i("div",{class:"\
scroller",tabIndex:0,children:i("table",{children:[i("thead",{children:i("tr",{children:e.map(o=>i("th",{scope:"col",children:o}))})}),i("tbody",{children:t.map(o=>i("tr",{children:o.map(l=>i("td",{children:l}))}))})]})})}function Ae({tone:e,children:t}){return i("span",{class:`badge ${e??""}`,children:[e&&i(Gt,{name:e}),t]})}function jt({tone:e,title:t,children:n}){return i("div",{class:`notice ${e}`,role:e==="bad"?"a\
lert":"status",children:[i(Gt,{name:e}),i("div",{children:[i("strong",{children:t}),n]})]})}function lo({text:e}){return i(Y,{children:ni(e).split("`").map((t,n)=>n%2?i("code",{children:t}):t)})}function Xt({
error:e,children:t}){return e?i(jt,{tone:"bad",title:i(lo,{text:e.message.slice(0,2e3)}),children:t}):null}function Le({loaded:e,children:t}){return e.error?i(Xt,{error:e.error,children:i("button",{onClick:e.
reload,children:"Try again"})}):e.data===void 0?i("p",{class:"empty",children:"Loading\u2026"}):i(Y,{children:t(e.data)})}var Ro=document.documentElement;Ro.dataset.theme=localStorage.getItem("theme")??"";function Zu(){let e=Ro.dataset.theme?Ro.dataset.theme==="dark":matchMedia("(prefers-color-scheme: dark)").matches;Ro.
dataset.theme=e?"light":"dark",localStorage.setItem("theme",Ro.dataset.theme)}function cl(){return i("button",{onClick:Zu,children:[i(Gt,{name:"theme"}),"Switch theme"]})}var Xu=500,ec=Object.entries({kill:"start",pause:"resume",isolate:"reconnect"}),tc={ONE:["CQL","write and read at ONE","one replica"],QUORUM:["CQL","write and read at QUORUM","a majority"],ALL:["CQL",
"write and read at ALL","all replicas"],etcd_local_read:["etcd","serializable read","this node"],etcd_read:["etcd","linearizable read","a majority"],etcd_write:["etcd","put","a majority"],znode_write:[
"ZooKeeper","set data","a majority"],sql_write:["PostgreSQL","commit","a majority"],kafka_write:["Kafka","produce","the leader and a majority"],s3_write:["S3","put object","a majority"]};function li(){
let e=Je("demo",Xu);return i("main",{class:"demo",children:[i("header",{class:"heading",children:[i(fn,{}),i(cl,{})]}),i(Ze,{title:"What still answers?",about:"Isolate a node. Requests that need a maj\
ority fail there, and stay consistent. The others stay available, and may return old data."}),i(Le,{loaded:e,children:({nodes:t,events:n})=>i(Y,{children:[i("div",{class:"columns",children:t.map(o=>i(
nc,{node:o}))}),i(re,{title:"Requests through each node",children:i(oc,{nodes:t})}),i(re,{title:"Events",children:i("pre",{class:"body",children:n.toReversed().join(`
`)})})]})})]})}function nc({node:e}){let{run:t,error:n}=cn(),o=e.condition==="runs"?"good":e.condition==="killed"?"bad":"warning",l=ec.map(([s,a])=>e.actions.includes(a)?[a,"primary"]:[s]);return i(re,
{title:`Node ${e.number}`,tools:i(Ae,{tone:o,children:e.condition}),children:[i("dl",{class:"body",children:[i("dt",{children:"Console"}),i("dd",{children:i("a",{href:`http://${e.http}/`,target:"_blan\
k",children:e.http})}),i("dt",{children:"Leads"}),i("dd",{class:"clipped",children:e.leads.join(", ")||"\u2013"}),i("dt",{children:"Lacks"}),i("dd",{children:qt(e.missing_rows,"CQL row")})]}),i(Xt,{error:n}),
i("footer",{class:"faults",children:l.map(([s,a])=>i("button",{class:a,disabled:!e.actions.includes(s),onClick:()=>t(()=>Qe(`demo/${e.number}/${s}`)),children:s}))})]})}function oc({nodes:e}){let t=Object.
entries(tc).map(([n,[o,l,s]])=>[i(Y,{children:[i("strong",{children:o})," ",l]}),i("span",{class:"muted",children:s}),...e.map(a=>i("div",{class:"outcome",children:lc(a.outcomes[n])}))]);return i(Oe,{
titles:["Request","Needs",...e.map(n=>`Node ${n.number}`)],rows:t})}function lc(e){return typeof e=="number"?i(Ae,{tone:"good",children:to(e)}):i(Ae,{tone:e==="fails"?"bad":void 0,children:e??"not tri\
ed yet"})}function ur({label:e,submit:t,children:n}){let{run:o,isBusy:l,error:s}=cn();return i("form",{class:"body",onSubmit:c=>{c.preventDefault();let d=c.currentTarget;o(async()=>{await t(Object.fromEntries(new FormData(
d))),d.closest("dialog")?.close()})},children:[n,i(Xt,{error:s}),i("button",{class:"primary","aria-busy":l,children:e})]})}function Eo({title:e,onClose:t,children:n}){let o=ht(null);return Xn(()=>{o.current.
showModal(),o.current.querySelector("input, select")?.focus()},[]),i("dialog",{class:"card",ref:o,"aria-label":e,onClose:t,children:[i("header",{children:[i("h2",{children:e}),i("button",{onClick:()=>o.
current.close(),children:"Close"})]}),n]})}function Fe({kind:e,...t}){let[n,o]=ge(!1);return i(Y,{children:[i("button",{class:e,onClick:()=>o(!0),children:t.label}),n&&i(Eo,{title:t.label,onClose:()=>o(
!1),children:i(ur,{...t})})]})}function ri({onLogin:e}){return i("main",{class:"centered",children:[i(fn,{}),i(re,{title:`Log in to ${location.host}`,children:i(ur,{label:"Log in",submit:({name:t,password:n})=>ei(t,n).then(e),children:[
i("label",{children:["Name",i("input",{name:"name",autocomplete:"username",required:!0,autofocus:!0})]}),i("label",{children:["Password",i("input",{name:"password",type:"password",autocomplete:"curren\
t-password",required:!0})]})]})}),i("small",{children:["No user yet? Run ",i("code",{children:"holdfast user add NAME --superuser"})," on the node."]})]})}var cr=Is(null),ut=()=>Qs(cr);function fl(e){return/^[\w./:=@-]+$/.test(e)?e:`'${Ce(e).replaceAll("'","'\\''")}'`}function Do({title:e,text:t}){let[n,o]=ge("");return i("div",{class:"command",children:[i("small",{children:e}),i("p\
re",{children:t}),isSecureContext&&i("button",{onClick:()=>navigator.clipboard.writeText(t).then(()=>o(t)),children:n===t?"Copied":"Copy"})]})}var rc=5e3,sc=20;function si(){let e=Je("backup",rc);return i(Y,{children:[i(Ze,{title:"Restore points",about:"A restore point has the data of all protocols and nodes at one moment."}),i(Le,{loaded:e,
children:t=>i(ic,{report:t})}),i(uc,{})]})}function fr({report:e}){if(!e?.schedule)return i(pn,{title:"Last backup",value:e&&"Off",about:e&&"No backups are scheduled"});let t=Math.max(0,...Object.values(
e.nodes).map(o=>o.last_complete_ms??0)),n=t?`${oo((e.now_ms-t)/1e3)} ago`:"None yet";return i(pn,{title:"Last backup",value:n,about:`One every ${oo(e.schedule.every_s)}`})}function ic({report:e}){if(!e.
schedule)return i(re,{title:"Backups are off",children:i("div",{class:"body",children:i(Do,{title:"This command makes a restore point each minute, in a bucket or a directory.",text:"holdfast backup st\
art s3://backups/prod --plaintext"})})});let{url:t,keep_s:n}=e.schedule;return i(Y,{children:[Object.entries(e.nodes).map(([o,{failure:l}])=>l&&i(jt,{tone:"bad",title:`Backups fail on node ${o}: ${l.reason}`})),
i("div",{class:"figures",children:[i(fr,{report:e}),i(pn,{title:"Kept for",value:oo(n),about:`In ${t}`})]}),i(ac,{url:t},t)]})}function ac({url:e}){let t=Je("backup/points"),[n,o]=ge(sc),[l,s]=ge(null),
a=c=>[no(c.time),i(Ae,{tone:c.state==="complete"?"good":"warning",children:c.state}),c.nodes.join(", "),Tt(c.bytes),c.state==="complete"&&i("button",{onClick:()=>s(c),children:"How to restore"})];return i(
re,{title:"Points",tools:i("button",{onClick:t.reload,children:"Refresh"}),children:[i(Le,{loaded:t,children:({points:c})=>i(Y,{children:[i(Oe,{titles:["Time","State","Nodes","Size",""],rows:c.slice(-n).
reverse().map(a),empty:"No point is uploaded yet."}),i("footer",{children:[i("small",{children:qt(c.length,"point")}),c.length>n&&i("button",{onClick:()=>o(n*2),children:"Show older points"})]})]})}),
l&&i(Eo,{title:`Restore ${no(l.time)}`,onClose:()=>s(null),children:i("div",{class:"body",children:i(Do,{title:"This command restores the point as one node. It does not change this cluster.",text:`hol\
dfast restore ${fl(e)} --at ${l.time} --data-dir restored`})})})]})}function uc(){let e=Je("snapshots"),t=(l,s)=>Qe(`snapshots/${encodeURIComponent(l)}/${s}`).then(e.reload),n=l=>[l.name,no(l.time),Tt(
l.bytes),i(Fe,{label:"Delete",kind:"danger",submit:()=>t(l.name,"delete"),children:i("p",{children:["The snapshot ",l.name," will be deleted for good."]})})],o=i(Fe,{label:"Save snapshot",submit:({name:l})=>t(
l,"save"),children:i("label",{children:["Name",i("input",{name:"name",required:!0})]})});return i(re,{title:`Snapshots of node ${ut().node}`,tools:o,children:i(Le,{loaded:e,children:({snapshots:l})=>i(
Oe,{titles:["Name","Time","Size",""],rows:l.map(n),empty:"No snapshots. A snapshot keeps the data of a single node on its own disk."})})})}var _t=(...e)=>`#/${e.map(encodeURIComponent).join("/")}`;function ii(){try{return location.hash.split("/").slice(1).map(decodeURIComponent)}catch{return[]}}function ai(){let[e,t]=ge(ii);return Xn(()=>{
let n=()=>t(ii());return addEventListener("hashchange",n),()=>removeEventListener("hashchange",n)},[]),e}var ui=({address:e,hasTls:t,user:n})=>[["kcat","-b",e],(t||n)&&["-X",`security.protocol=${n?"SASL_":""}${t?"SSL":"PLAINTEXT"}`],n&&["-X","sasl.mechanism=PLAIN","-X",`sasl.username=${n}`,"-X","sasl.pas\
sword=PASSWORD"]],cc={sql:({address:e,hasTls:t,user:n},[o="postgres"])=>["psql",`postgresql://${encodeURIComponent(n??"postgres")}@${e}/${encodeURIComponent(o)}${t?"?sslmode=verify-full":""}`],cql:({host:e,
port:t,hasTls:n,user:o},[l])=>[["cqlsh",e,t],n&&"--ssl",o&&["-u",o],l&&["-k",l]],topics:(e,[t,n])=>[...ui(e),t?["-C","-t",t]:"-L",n&&["-p",n]],groups:e=>[...ui(e),"-G","NEW_GROUP","TOPIC"],buckets:({url:e,
user:t},[n,o=""])=>[["aws","--endpoint-url",e],!t&&"--no-sign-request",["s3","ls"],n&&`s3://${n}/${o}`],znodes:({address:e,hasTls:t,user:n},[o="/"])=>[["zkCli.sh","-server",e],t&&["-client-configurati\
on","TLS.properties"],!n&&["ls",o]],etcd:({url:e,user:t},[n=""])=>[["etcdctl","--endpoints",e],t&&["--user",t],["get","--prefix","--",n.replaceAll("%25","%")]]},fc={buckets:'The client needs the keys \
from "holdfast user access-key NAME".',znodes:'Then log in with "addauth digest NAME:PASSWORD".'};function ci({model:e,path:t}){let{listeners:n,user:o}=ut(),l=n.find(({protocol:b})=>b===e.protocol);if(!l)
return null;let s=l.address.replace(/^(0\.0\.0\.0|\[::\])/,location.hostname),[,a,c]=/^\[?(.*?)\]?:(\d+)$/.exec(s),d=l.tls!=="off",m={host:a,port:c,address:s,url:`${d?"https":"http"}://${s}`,hasTls:d,
user:o},_=cc[e.name](m,t).flatMap(b=>b||[]),h=["Run this in a terminal.",o&&fc[e.name],d&&"The client must trust the node's certificate authority."];return i(re,{title:"Connect",children:i("div",{class:"\
body",children:i(Do,{title:h.filter(Boolean).join(" "),text:_.map(fl).join(" ")})})})}var fi=[{name:"sql",title:"SQL tables",about:"The tables of PostgreSQL clients.",icon:"database",protocol:"postgresql",top:"Databases",statement:"SELECT version();"},{name:"cql",title:"CQL tables",about:"\
The tables of Cassandra clients.",icon:"table",protocol:"cql",top:"Keyspaces",statement:"SELECT * FROM system.local;"},{name:"topics",title:"Topics",about:"The topics of Kafka clients. A partition sho\
ws its records as they arrive.",icon:"log",protocol:"kafka",top:"All topics",root:["topics"]},{name:"groups",title:"Consumer groups",about:"The lag is the distance from a group's committed offsets to \
the ends of its partitions.",icon:"group",protocol:"kafka",top:"All groups",root:["groups"]},{name:"buckets",title:"Buckets",about:"The objects of S3, Google Cloud Storage and HDFS clients.",icon:"buc\
ket",protocol:"s3",top:"All buckets",foldersAt:1},{name:"znodes",title:"Znodes",about:"The tree of ZooKeeper clients.",icon:"tree",protocol:"zookeeper",top:"Root",foldersAt:0},{name:"etcd",title:"etcd\
 keys",about:"The keys of etcd clients, grouped at each slash.",icon:"key",protocol:"etcd",top:"All keys",foldersAt:0}],pc=12;function pr(e,t){return e.name==="sql"&&t.length===3?[...pr(e,[t[0]]),{title:`${t[1]}\
.${t[2]}`,path:t}]:t.flatMap((n,o)=>{let l=(a,c)=>({title:a,path:[...t.slice(0,o),c]});return o!==e.foldersAt?l(e.name==="topics"&&o===1?`partition ${n}`:n,n):[...n.matchAll(e.name==="znodes"?/\/([^/]+)/g:
/(?!$)([^/]*)\/?/g)].slice(-pc).map(a=>l(a[1]||"/",n.slice(0,a.index+a[0].length)))})}var pl=50,dr=44,mr=e=>e.map(t=>`path=${encodeURIComponent(t)}`);function No({model:e,path:t},n){let o=[...mr([...e.root??[],...t]),`limit=${pl}`];return typeof n=="string"&&o.push(`cursor=${encodeURIComponent(
n)}`),`data/${e.protocol}?${o.join("&")}`}var hr=e=>typeof e=="string"?Ce(e):"hex"in e?`0x${e.hex}`:Ce(e.text);function dc(e,t){return typeof e=="string"&&e.startsWith(t)&&e.slice(t.length)||e}function ro({
model:e,page:t,folder:n="",action:o}){let[l,s]=ge(null),a=Math.max(0,t.columns.findIndex(({name:h})=>h==="table")),c=(h,b,w)=>b===null?i("span",{class:"muted",children:e.statement?"NULL":"\u2013"}):h.
open&&w===a?i("a",{class:"clipped",href:_t(e.name,...h.open.slice(e.root?.length)),children:hr(b)}):i(mc,{value:b,type:e.statement?"text":t.columns[w].type,onOpen:s}),d=e.statement&&!t.rows[0]?.open,m=t.
columns.map(({name:h,type:b})=>i("span",{class:"clipped",children:[Ce(h)," ",d&&i("small",{children:b})]})),_=t.rows.map(h=>[...h.cells.map((b,w)=>c(h,w===0?dc(b,n):b,w)),...o?[o(h)]:[]]);return i("di\
v",{class:"rows",children:[m.length>0&&i(Oe,{titles:o?[...m,""]:m,rows:_,empty:"Nothing to show here."}),t.messages.length>0&&i("pre",{class:"body muted",role:"status",children:Ce(t.messages.join(`
`))}),l&&i(hc,{value:l,onClose:()=>s(null)})]})}function mc({value:e,type:t,onOpen:n}){let o=hr(e);return t==="size"?i("span",{title:`${o} bytes`,children:Tt(Number(o))}):t==="time"?i(Y,{children:no(o)}):
typeof e=="string"&&o.length<dr&&!o.includes(`
`)?i(Y,{children:o}):i("button",{class:"value",title:"Show the value",onClick:()=>n(e),children:[i("span",{class:"clipped",children:o.length>dr?`${o.slice(0,dr)}\u2026`:o}),typeof e!="string"&&i(Ae,{children:[
"hex"in e&&"binary, ",Tt(e.bytes)]})]})}function hc({value:e,onClose:t}){let n=typeof e!="string"&&("text"in e||e.hex.length<2*e.bytes);return i(Eo,{title:n?`The beginning of ${Tt(e.bytes)}`:"Value",onClose:t,
children:i("pre",{class:"body",children:hr(e)})})}function so({page:e,cursors:t,onChange:n}){if(!e&&t.length===0)return null;let o=e?.next??null;return i("footer",{children:[i("small",{children:e&&qt(
e.rows.length,"row")}),(o!==null||t.length>0)&&i("div",{class:"row",children:[i("small",{children:["Page ",t.length+1]}),i("button",{"aria-disabled":t.length===0,onClick:()=>t.length>0&&n(t.slice(0,-1)),
children:"Previous"}),i("button",{"aria-disabled":o===null,onClick:()=>o!==null&&n([...t,o]),children:"Next"})]})]})}var pi=(e,t,n)=>`data/s3/${e}?${mr([t,n]).join("&")}`;function di({bucket:e,folder:t,onDone:n}){let o=ht(null),l=async()=>{for(let s of o.current.files)await Xs(pi("content",e,t+s.name),s)};return i(Fe,
{label:"Upload",kind:"primary",submit:()=>l().finally(n),children:[i("label",{children:["Files",i("input",{ref:o,type:"file",multiple:!0,required:!0})]}),i("small",{children:["A file replaces the obje\
ct with the same name in ",i("code",{children:Ce(`${e}/${t}`)}),"."]})]})}function mi({bucket:e,name:t}){let{run:n,error:o}=cn(),l=async()=>{let{ticket:s}=await Qe(pi("tickets",e,t));Object.assign(document.
createElement("a"),{href:`downloads/${s}`,download:t.split("/").at(-1)}).click()};return i(Y,{children:[i("button",{onClick:()=>n(l),children:"Download"}),i(Xt,{error:o})]})}var _c=1e3;function hi({title:e,...t}){let[n,o]=ge([]),l=n.length===0,s=No(t,n.at(-1)),a=Zt(s,(_,h)=>l?_i(t,_,h):Wt(s,_),l?_c:void 0),c=()=>o([a.data?.rows.at(-1)?.cells[0]??"0"]),d=i(Y,{children:[l&&
a.data&&i(Ae,{tone:"good",children:"live, newest first"}),i("button",{onClick:l?c:()=>o([]),children:l?"Pause":"Follow"}),i(Fe,{label:"Go to offset",submit:async({offset:_})=>o([_]),children:i("label",
{children:["Offset",i("input",{name:"offset",inputMode:"numeric",pattern:"\\d+",required:!0})]})})]}),m=a.data&&{...a.data,next:a.data.next===n.at(-1)?null:a.data.next};return i(re,{title:e,tools:d,children:[
i(Le,{loaded:a,children:_=>i(ro,{model:t.model,page:_})}),!l&&i(so,{page:m,cursors:n.slice(1),onChange:_=>o([n[0],..._])})]})}async function _i(e,t,n){let o=await Wt(No(e,n?.next),t);return n&&o.rows.
length===pl?_i(e,t):{...o,rows:[...o.rows.toReversed(),...n?.rows??[]].slice(0,pl)}}var gc=200;function gi({model:e,path:t,onRun:n}){let o=ht(null),[l,s]=ge(null),{run:a,isBusy:c,error:d}=cn(),m=async(b,w)=>{let k=performance.now(),A=await Qe(`data/${e.protocol}/statements`,{...b,cursor:w.
at(-1),limit:gc});s({statement:b,cursors:w,page:A,seconds:(performance.now()-k)/1e3})},_=()=>{c||(s(null),a(()=>m({path:t.slice(0,1),text:o.current.value||e.statement},[]).finally(n)))},h=b=>b.key==="\
Enter"&&(b.ctrlKey||b.metaKey)&&_();return i(re,{title:"Query",tools:t.length>0&&i("small",{class:"clipped",children:["in ",Ce(t[0])]}),children:[i("div",{class:"body",children:[i("textarea",{ref:o,"a\
ria-label":"Statement",rows:3,spellcheck:!1,placeholder:e.statement,onKeyDown:h}),i("div",{class:"row",children:[i("button",{class:"primary","aria-busy":c,onClick:_,children:"Run"}),l&&i(Ae,{tone:"goo\
d",children:["done in ",to(l.seconds)]}),i("small",{children:"Ctrl+Enter runs it too. Each run has its own session."})]}),i(Xt,{error:d})]}),l&&i(ro,{model:e,page:l.page}),l&&l.page.columns.length>0&&
i(so,{page:l.page,cursors:l.cursors,onChange:b=>a(()=>m(l.statement,b))})]})}var bc=3e3;function bi(e){let{model:t,path:n}=e,[o,l]=ge(0),s=`${_t(...n)} ${o}`,a=i(wi,{...e});return i(Y,{children:[i(Ze,{title:t.title,about:t.about}),t.statement&&i(gi,{...e,onRun:()=>l(c=>c+1)}),
t.name==="topics"&&n.length===2?i(hi,{...e,title:a},s):i(wc,{...e},s),i(ci,{...e})]})}function wc(e){let{model:t,path:n}=e,[o,l]=ge([]),s=Je(No(e,o.at(-1)),t.protocol==="kafka"?bc:void 0),a=n.find((_,h)=>h===
t.foldersAt)??"",c=t.name==="buckets"&&n.length>0,d=({open:_,cells:h})=>!_&&i(mi,{bucket:n[0],name:h[0]}),m=i(Y,{children:[c&&i(di,{bucket:n[0],folder:a,onDone:s.reload}),i("button",{onClick:s.reload,
children:"Refresh"})]});return i(re,{title:i(wi,{...e}),tools:m,children:[i(Le,{loaded:s,children:_=>i(ro,{model:t,page:_,folder:a,action:c?d:void 0})}),i(so,{page:s.data,cursors:o,onChange:l})]})}function wi({
model:e,path:t}){return i("span",{class:"crumbs",children:[i("a",{href:_t(e.name),children:e.top}),pr(e,t).map(({title:n,path:o})=>i("a",{class:"clipped",href:_t(e.name,...o),children:Ce(n)}))]})}var yc="uplot",vc="u-hz",Sc="u-vt",kc="u-title",xc="u-wrap",Cc="u-under",Tc="u-over",Mc="u-axis",Ln="u-off",Pc="u-select",Ac="u-cursor-x",Lc="u-cursor-y",Rc="u-cursor-pt",Ec="u-legend",Dc="u-live",Nc="\
u-inline",Oc="u-series",Fc="u-marker",yi="u-label",Bc="u-value",Fo="width",Bo="height";var vi="bottom",io="left",_r="right",Dr="#000",Si=Dr+"0",gr="mousemove",ki="mousedown",br="mouseup",xi="mouseenter",Ci="mouseleave",Ti="dblclick",Hc="resize",$c="scroll",Mi="change",gl="dppxchange",Nr="\
--",ho=typeof window<"u",kr=ho?document:null,uo=ho?window:null,Ic=ho?navigator:null,ue,dl;function xr(){let e=devicePixelRatio;ue!=e&&(ue=e,dl&&Tr(Mi,dl,xr),dl=matchMedia(`(min-resolution: ${ue-.001}d\
ppx) and (max-resolution: ${ue+.001}dppx)`),Rn(Mi,dl,xr),uo.dispatchEvent(new CustomEvent(gl)))}function gt(e,t){if(t!=null){let n=e.classList;!n.contains(t)&&n.add(t)}}function Cr(e,t){let n=e.classList;
n.contains(t)&&n.remove(t)}function ve(e,t,n){e.style[t]=n+"px"}function Nt(e,t,n,o){let l=kr.createElement(e);return t!=null&&gt(l,t),n?.insertBefore(l,o),l}function Mt(e,t){return Nt("div",e,t)}var Pi=new WeakMap;
function Kt(e,t,n,o,l){let s="translate("+t+"px,"+n+"px)",a=Pi.get(e);s!=a&&(e.style.transform=s,Pi.set(e,s),t<0||n<0||t>o||n>l?gt(e,Ln):Cr(e,Ln))}var Ai=new WeakMap;function Li(e,t,n){let o=t+n,l=Ai.
get(e);o!=l&&(Ai.set(e,o),e.style.background=t,e.style.borderColor=n)}var Ri=new WeakMap;function Ei(e,t,n,o){let l=t+""+n,s=Ri.get(e);l!=s&&(Ri.set(e,l),e.style.height=n+"px",e.style.width=t+"px",e.style.
marginLeft=o?-t/2+"px":0,e.style.marginTop=o?-n/2+"px":0)}var Or={passive:!0},zc={...Or,capture:!0};function Rn(e,t,n,o){t.addEventListener(e,n,o?zc:Or)}function Tr(e,t,n,o){t.removeEventListener(e,n,
Or)}ho&&xr();function Ot(e,t,n,o){let l;n=n||0,o=o||t.length-1;let s=o<=2147483647;for(;o-n>1;)l=s?n+o>>1:bt((n+o)/2),t[l]<e?n=l:o=l;return e-t[n]<=t[o]-e?n:o}function sa(e){return(n,o,l)=>{let s=-1,a=-1;
for(let c=o;c<=l;c++)if(e(n[c])){s=c;break}for(let c=l;c>=o;c--)if(e(n[c])){a=c;break}return[s,a]}}var ia=e=>e!=null,aa=e=>e!=null&&e>0,yl=sa(ia),Vc=sa(aa);function Uc(e,t,n,o=0,l=!1){let s=l?Vc:yl,a=l?
aa:ia;[t,n]=s(e,t,n);let c=e[t],d=e[t];if(t>-1)if(o==1)c=e[t],d=e[n];else if(o==-1)c=e[n],d=e[t];else for(let m=t;m<=n;m++){let _=e[m];a(_)&&(_<c?c=_:_>d&&(d=_))}return[c??me,d??-me]}function vl(e,t,n,o){
let l=Oi(e),s=Oi(t);e==t&&(l==-1?(e*=n,t/=n):(e/=n,t*=n));let a=n==10?en:ua,c=l==1?bt:Pt,d=s==1?Pt:bt,m=c(a(He(e))),_=d(a(He(t))),h=co(n,m),b=co(n,_);return n==10&&(m<0&&(h=he(h,-m)),_<0&&(b=he(b,-_))),
o||n==2?(e=h*l,t=b*s):(e=da(e,h),t=Sl(t,b)),[e,t]}function Fr(e,t,n,o){let l=vl(e,t,n,o);return e==0&&(l[0]=0),t==0&&(l[1]=0),l}var Br=.1,Di={mode:3,pad:Br},$o={pad:0,soft:null,mode:0},Wc={min:$o,max:$o};
function bl(e,t,n,o){return kl(n)?Ni(e,t,n):($o.pad=n,$o.soft=o?0:null,$o.mode=o?3:0,Ni(e,t,Wc))}function se(e,t){return e??t}function qc(e,t,n){for(t=se(t,0),n=se(n,e.length-1);t<=n;){if(e[t]!=null)return!0;
t++}return!1}function Ni(e,t,n){let o=n.min,l=n.max,s=se(o.pad,0),a=se(l.pad,0),c=se(o.hard,-me),d=se(l.hard,me),m=se(o.soft,me),_=se(l.soft,-me),h=se(o.mode,0),b=se(l.mode,0),w=t-e,k=en(w),A=rt(He(e),
He(t)),P=en(A),E=He(P-k);(w<1e-24||E>10)&&(w=0,(e==0||t==0)&&(w=1e-24,h==2&&m!=me&&(s=0),b==2&&_!=-me&&(a=0)));let v=w||A||1e3,L=en(v),x=co(10,bt(L)),K=v*(w==0?e==0?.1:1:s),F=he(da(e-K,x/10),24),Q=e>=
m&&(h==1||h==3&&F<=m||h==2&&F>=m)?m:me,U=rt(c,F<Q&&e>=Q?Q:Ft(Q,F)),Z=v*(w==0?t==0?.1:1:a),V=he(Sl(t+Z,x/10),24),M=t<=_&&(b==1||b==3&&V>=_||b==2&&V<=_)?_:-me,W=Ft(d,V>M&&t<=M?M:rt(M,V));return U==W&&U==
0&&(W=100),[U,W]}var Gc=new Intl.NumberFormat(ho?Ic.language:"en-US"),Hr=e=>Gc.format(e),wt=Math,_l=wt.PI,He=wt.abs,bt=wt.floor,Be=wt.round,Pt=wt.ceil,Ft=wt.min,rt=wt.max,co=wt.pow,Oi=wt.sign,en=wt.log10,
ua=wt.log2,jc=(e,t=1)=>wt.sinh(e)*t,wr=(e,t=1)=>wt.asinh(e/t),me=1/0;function Fi(e){return(en((e^e>>31)-(e>>31))|0)+1}function Mr(e,t,n){return Ft(rt(e,t),n)}function ca(e){return typeof e=="function"}
function te(e){return ca(e)?e:()=>e}var Kc=()=>{},fa=e=>e,pa=(e,t)=>t,Yc=e=>null,Bi=e=>!0,Hi=(e,t)=>e==t,Qc=/\.\d*?(?=9{6,}|0{6,})/gm,En=e=>{if(ha(e)||mn.has(e))return e;let t=`${e}`,n=t.match(Qc);if(n==
null)return e;let o=n[0].length-1;if(t.indexOf("e-")!=-1){let[l,s]=t.split("e");return+`${En(l)}e${s}`}return he(e,o)};function Pn(e,t){return En(he(En(e/t))*t)}function Sl(e,t){return En(Pt(En(e/t))*
t)}function da(e,t){return En(bt(En(e/t))*t)}function he(e,t=0){if(ha(e))return e;let n=10**t,o=e*n*(1+Number.EPSILON);return Be(o)/n}var mn=new Map;function ma(e){return((""+e).split(".")[1]||"").length}
function zo(e,t,n,o){let l=[],s=o.map(ma);for(let a=t;a<n;a++){let c=He(a),d=he(co(e,a),c);for(let m=0;m<o.length;m++){let _=e==10?+`${o[m]}e${a}`:o[m]*d,h=(a>=0?0:c)+(a>=s[m]?0:s[m]),b=e==10?_:he(_,h);
l.push(b),mn.set(b,h)}}return l}var Io={},$r=[],fo=[null,null],dn=Array.isArray,ha=Number.isInteger,Jc=e=>e===void 0;function $i(e){return typeof e=="string"}function kl(e){let t=!1;if(e!=null){let n=e.
constructor;t=n==null||n==Object}return t}function Zc(e){return e!=null&&typeof e=="object"}var Xc=Object.getPrototypeOf(Uint8Array),_a="__proto__";function po(e,t=kl){let n;if(dn(e)){let o=e.find(l=>l!=
null);if(dn(o)||t(o)){n=Array(e.length);for(let l=0;l<e.length;l++)n[l]=po(e[l],t)}else n=e.slice()}else if(e instanceof Xc)n=e.slice();else if(t(e)){n={};for(let o in e)o!=_a&&(n[o]=po(e[o],t))}else n=
e;return n}function Ee(e){let t=arguments;for(let n=1;n<t.length;n++){let o=t[n];for(let l in o)l!=_a&&(kl(e[l])?Ee(e[l],po(o[l])):e[l]=po(o[l]))}return e}var ef=0,tf=1,nf=2;function of(e,t,n){for(let o=0,
l,s=-1;o<t.length;o++){let a=t[o];if(a>s){for(l=a-1;l>=0&&e[l]==null;)e[l--]=null;for(l=a+1;l<n&&e[l]==null;)e[s=l++]=null}}}function lf(e,t){if(af(e)){let a=e[0].slice();for(let c=1;c<e.length;c++)a.
push(...e[c].slice(1));return uf(a[0])||(a=sf(a)),a}let n=new Set;for(let a=0;a<e.length;a++){let d=e[a][0],m=d.length;for(let _=0;_<m;_++)n.add(d[_])}let o=[Array.from(n).sort((a,c)=>a-c)],l=o[0].length,
s=new Map;for(let a=0;a<l;a++)s.set(o[0][a],a);for(let a=0;a<e.length;a++){let c=e[a],d=c[0];for(let m=1;m<c.length;m++){let _=c[m],h=Array(l).fill(void 0),b=t?t[a][m]:tf,w=[];for(let k=0;k<_.length;k++){
let A=_[k],P=s.get(d[k]);A===null?b!=ef&&(h[P]=A,b==nf&&w.push(P)):h[P]=A}of(h,w,l),o.push(h)}}return o}var rf=typeof queueMicrotask>"u"?e=>Promise.resolve().then(e):queueMicrotask;function sf(e){let t=e[0],
n=t.length,o=Array(n);for(let s=0;s<o.length;s++)o[s]=s;o.sort((s,a)=>t[s]-t[a]);let l=[];for(let s=0;s<e.length;s++){let a=e[s],c=Array(n);for(let d=0;d<n;d++)c[d]=a[o[d]];l.push(c)}return l}function af(e){
let t=e[0][0],n=t.length;for(let o=1;o<e.length;o++){let l=e[o][0];if(l.length!=n)return!1;if(l!=t){for(let s=0;s<n;s++)if(l[s]!=t[s])return!1}}return!0}function uf(e,t=100){let n=e.length;if(n<=1)return!0;
let o=0,l=n-1;for(;o<=l&&e[o]==null;)o++;for(;l>=o&&e[l]==null;)l--;if(l<=o)return!0;let s=rt(1,bt((l-o+1)/t));for(let a=e[o],c=o+s;c<=l;c+=s){let d=e[c];if(d!=null){if(d<=a)return!1;a=d}}return!0}var ga=[
"January","February","March","April","May","June","July","August","September","October","November","December"],ba=["Sunday","Monday","Tuesday","Wednesday","Thursday","Friday","Saturday"];function wa(e){
return e.slice(0,3)}var cf=ba.map(wa),ff=ga.map(wa),pf={MMMM:ga,MMM:ff,WWWW:ba,WWW:cf};function Oo(e){return(e<10?"0":"")+e}function df(e){return(e<10?"00":e<100?"0":"")+e}var mf={YYYY:e=>e.getFullYear(),
YY:e=>(e.getFullYear()+"").slice(2),MMMM:(e,t)=>t.MMMM[e.getMonth()],MMM:(e,t)=>t.MMM[e.getMonth()],MM:e=>Oo(e.getMonth()+1),M:e=>e.getMonth()+1,DD:e=>Oo(e.getDate()),D:e=>e.getDate(),WWWW:(e,t)=>t.WWWW[e.
getDay()],WWW:(e,t)=>t.WWW[e.getDay()],HH:e=>Oo(e.getHours()),H:e=>e.getHours(),h:e=>{let t=e.getHours();return t==0?12:t>12?t-12:t},AA:e=>e.getHours()>=12?"PM":"AM",aa:e=>e.getHours()>=12?"pm":"am",a:e=>e.
getHours()>=12?"p":"a",mm:e=>Oo(e.getMinutes()),m:e=>e.getMinutes(),ss:e=>Oo(e.getSeconds()),s:e=>e.getSeconds(),fff:e=>df(e.getMilliseconds())};function Ir(e,t){t=t||pf;let n=[],o=/\{([a-z]+)\}|[^{]+/gi,
l;for(;l=o.exec(e);)n.push(l[0][0]=="{"?mf[l[1]]:l[0]);return s=>{let a="";for(let c=0;c<n.length;c++)a+=typeof n[c]=="string"?n[c]:n[c](s,t);return a}}var hf=new Intl.DateTimeFormat().resolvedOptions().
timeZone;function _f(e,t){let n;return t=="UTC"||t=="Etc/UTC"?n=new Date(+e+e.getTimezoneOffset()*6e4):t==hf?n=e:(n=new Date(e.toLocaleString("en-US",{timeZone:t})),n.setMilliseconds(e.getMilliseconds())),
n}var ya=e=>e%1==0,wl=[1,2,2.5,5],gf=zo(10,-32,0,wl),va=zo(10,0,32,wl),bf=va.filter(ya),An=gf.concat(va),zr=`
`,Sa="{YYYY}",Ii=zr+Sa,ka="{M}/{D}",Ho=zr+ka,ml=Ho+"/{YY}",xa="{aa}",wf="{h}:{mm}",ao=wf+xa,zi=zr+ao,Vi=":{ss}",fe=null;function Ca(e){let t=e*1e3,n=t*60,o=n*60,l=o*24,s=l*30,a=l*365,d=(e==1?zo(10,0,3,
wl).filter(ya):zo(10,-3,0,wl)).concat([t,t*5,t*10,t*15,t*30,n,n*5,n*10,n*15,n*30,o,o*2,o*3,o*4,o*6,o*8,o*12,l,l*2,l*3,l*4,l*5,l*6,l*7,l*8,l*9,l*10,l*15,s,s*2,s*3,s*4,s*6,a,a*2,a*5,a*10,a*25,a*50,a*100]),
m=[[a,Sa,fe,fe,fe,fe,fe,fe,1],[l*28,"{MMM}",Ii,fe,fe,fe,fe,fe,1],[l,ka,Ii,fe,fe,fe,fe,fe,1],[o,"{h}"+xa,ml,fe,Ho,fe,fe,fe,1],[n,ao,ml,fe,Ho,fe,fe,fe,1],[t,Vi,ml+" "+ao,fe,Ho+" "+ao,fe,zi,fe,1],[e,Vi+"\
.{fff}",ml+" "+ao,fe,Ho+" "+ao,fe,zi,fe,1]];function _(h){return(b,w,k,A,P,E)=>{let v=[],L=P>=a,x=P>=s&&P<a,K=h(k),F=he(K*e,3),Q=yr(K.getFullYear(),L?0:K.getMonth(),x||L?1:K.getDate()),U=he(Q*e,3);if(x||
L){let Z=x?P/s:0,V=L?P/a:0,M=F==U?F:he(yr(Q.getFullYear()+V,Q.getMonth()+Z,1)*e,3),W=new Date(Be(M/e)),D=W.getFullYear(),G=W.getMonth();for(let z=0;M<=A;z++){let ne=yr(D+V*z,G+Z*z,1),I=ne-h(he(ne*e,3));
M=he((+ne+I)*e,3),M<=A&&v.push(M)}}else{let Z=P>=l?l:P,V=bt(k)-bt(F),M=U+V+Sl(F-U,Z);v.push(M);let W=h(M),D=W.getHours()+W.getMinutes()/n+W.getSeconds()/o,G=P/o,z=b.axes[w]._space,ne=E/z;for(;M=he(M+P,
e==1?0:3),!(M>A);)if(G>1){let I=bt(he(D+G,6))%24,oe=h(M).getHours()-I;oe>1&&(oe=-1),M-=oe*o,D=(D+G)%24;let pe=v[v.length-1];he((M-pe)/P,3)*ne>=.7&&v.push(M)}else v.push(M)}return v}}return[d,m,_]}var[
yf,vf,Sf]=Ca(1),[kf,xf,Cf]=Ca(.001);zo(2,-53,53,[1]);function Ui(e,t){return e.map(n=>n.map((o,l)=>l==0||l==8||o==null?o:t(l==1||n[8]==0?o:n[1]+o)))}function Wi(e,t){return(n,o,l,s,a)=>{let c=t.find(k=>a>=
k[0])||t[t.length-1],d,m,_,h,b,w;return o.map(k=>{let A=e(k),P=A.getFullYear(),E=A.getMonth(),v=A.getDate(),L=A.getHours(),x=A.getMinutes(),K=A.getSeconds(),F=P!=d&&c[2]||E!=m&&c[3]||v!=_&&c[4]||L!=h&&
c[5]||x!=b&&c[6]||K!=w&&c[7]||c[1];return d=P,m=E,_=v,h=L,b=x,w=K,F(A)})}}function Tf(e,t){let n=Ir(t);return(o,l,s,a,c)=>l.map(d=>n(e(d)))}function yr(e,t,n){return new Date(e,t,n)}function qi(e,t){return t(
e)}var Mf="{YYYY}-{MM}-{DD} {h}:{mm}{aa}";function Gi(e,t){return(n,o,l,s)=>s==null?Nr:t(e(o))}function Pf(e,t){let n=e.series[t];return n.width?n.stroke(e,t):n.points.width?n.points.stroke(e,t):null}
function Af(e,t){return e.series[t].fill(e,t)}var Lf={show:!0,live:!0,isolate:!1,mount:Kc,markers:{show:!0,width:2,stroke:Pf,fill:Af,dash:"solid"},idx:null,idxs:null,values:[]};function Rf(e,t){let n=e.
cursor.points,o=Mt(),l=n.size(e,t);ve(o,Fo,l),ve(o,Bo,l);let s=l/-2;ve(o,"marginLeft",s),ve(o,"marginTop",s);let a=n.width(e,t,l);return a&&ve(o,"borderWidth",a),o}function Ef(e,t){let n=e.series[t].points;
return n._fill||n._stroke}function Df(e,t){let n=e.series[t].points;return n._stroke||n._fill}function Nf(e,t){return e.series[t].points.size}var vr=[0,0];function Of(e,t,n){return vr[0]=t,vr[1]=n,vr}
function hl(e,t,n,o=!0){return l=>{l.button==0&&(!o||l.target==t)&&n(l)}}function Sr(e,t,n,o=!0){return l=>{(!o||l.target==t)&&n(l)}}var Ff={show:!0,x:!0,y:!0,lock:!1,move:Of,points:{one:!1,show:Rf,size:Nf,
width:0,stroke:Df,fill:Ef},bind:{mousedown:hl,mouseup:hl,click:hl,dblclick:hl,mousemove:Sr,mouseleave:Sr,mouseenter:Sr},drag:{setScale:!0,x:!0,y:!1,dist:0,uni:null,click:(e,t)=>{t.stopPropagation(),t.
stopImmediatePropagation()},_x:!1,_y:!1},focus:{dist:(e,t,n,o,l)=>o-l,prox:-1,bias:0},hover:{skip:[void 0],prox:null,bias:0},left:-10,top:-10,idx:null,dataIdx:null,idxs:null,event:null},Ta={show:!0,stroke:"\
rgba(0,0,0,0.07)",width:2},Vr=Ee({},Ta,{filter:pa}),Ma=Ee({},Vr,{size:10}),Pa=Ee({},Ta,{show:!1}),Ur='12px system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", Arial, "Noto Sans", sans-seri\
f, "Apple Color Emoji", "Segoe UI Emoji", "Segoe UI Symbol", "Noto Color Emoji"',Aa="bold "+Ur,La=1.5,ji={show:!0,scale:"x",stroke:Dr,space:50,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:Aa,
side:2,grid:Vr,ticks:Ma,border:Pa,font:Ur,lineGap:La,rotate:0},Bf="Value",Hf="Time",Ki={show:!0,scale:"x",auto:!1,sorted:1,min:me,max:-me,idxs:[]};function $f(e,t,n,o,l){return t.map(s=>s==null?"":Hr(
s))}function If(e,t,n,o,l,s,a){let c=[],d=mn.get(l)||0;n=a?n:he(Sl(n,l),d);for(let m=n;m<=o;m=he(m+l,d))c.push(Object.is(m,-0)?0:m);return c}function Pr(e,t,n,o,l,s,a){let c=[],d=e.scales[e.axes[t].scale].
log,m=d==10?en:ua,_=bt(m(n));l=co(d,_),d==10&&(l=An[Ot(l,An)]);let h=n,b=l*d;d==10&&(b=An[Ot(b,An)]);do c.push(h),h=h+l,d==10&&!mn.has(h)&&(h=he(h,mn.get(l))),h>=b&&(l=h,b=l*d,d==10&&(b=An[Ot(b,An)]));while(h<=
o);return c}function zf(e,t,n,o,l,s,a){let d=e.scales[e.axes[t].scale].asinh,m=o>d?Pr(e,t,rt(d,n),o,l):[d],_=o>=0&&n<=0?[0]:[];return(n<-d?Pr(e,t,rt(d,-o),-n,l):[d]).reverse().map(b=>-b).concat(_,m)}var Ra=/./,
Vf=/[12357]/,Uf=/[125]/,Yi=/1/,Ar=(e,t,n,o)=>e.map((l,s)=>t==4&&l==0||s%o==0&&n.test(l.toExponential()[l<0?1:0])?l:null);function Wf(e,t,n,o,l){let s=e.axes[n],a=s.scale,c=e.scales[a],d=e.valToPos,m=s.
_space,_=d(10,a),h=d(9,a)-_>=m?Ra:d(7,a)-_>=m?Vf:d(5,a)-_>=m?Uf:Yi;if(h==Yi){let b=He(d(1,a)-_);if(b<m)return Ar(t.slice().reverse(),c.distr,h,Pt(m/b)).reverse()}return Ar(t,c.distr,h,1)}function qf(e,t,n,o,l){
let s=e.axes[n],a=s.scale,c=s._space,d=e.valToPos,m=He(d(1,a)-d(2,a));return m<c?Ar(t.slice().reverse(),3,Ra,Pt(c/m)).reverse():t}function Gf(e,t,n,o){return o==null?Nr:t==null?"":Hr(t)}var Qi={show:!0,
scale:"y",stroke:Dr,space:30,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:Aa,side:3,grid:Vr,ticks:Ma,border:Pa,font:Ur,lineGap:La,rotate:0};function jf(e,t){let n=3+(e||1)*2;return he(n*t,
3)}function Kf(e,t){let{scale:n,idxs:o}=e.series[0],l=e._data[0],s=e.valToPos(l[o[0]],n,!0),a=e.valToPos(l[o[1]],n,!0),c=He(a-s),d=e.series[t],m=c/(d.points.space*ue);return o[1]-o[0]<=m}var Ji={scale:null,
auto:!0,sorted:0,min:me,max:-me},Ea=(e,t,n,o,l)=>l,Zi={show:!0,auto:!0,sorted:0,gaps:Ea,alpha:1,facets:[Ee({},Ji,{scale:"x"}),Ee({},Ji,{scale:"y"})]},Xi={scale:"y",auto:!0,sorted:0,show:!0,spanGaps:!1,
gaps:Ea,alpha:1,points:{show:Kf,filter:null},values:null,min:me,max:-me,idxs:[],path:null,clip:null};function Yf(e,t,n,o,l){return n/10}var Da={time:!0,auto:!0,distr:1,log:10,asinh:1,min:null,max:null,
dir:1,ori:0},Qf=Ee({},Da,{time:!1,ori:1}),ea={};function Na(e,t){let n=ea[e];return n||(n={key:e,plots:[],sub(o){n.plots.push(o)},unsub(o){n.plots=n.plots.filter(l=>l!=o)},pub(o,l,s,a,c,d,m){for(let _=0;_<
n.plots.length;_++)n.plots[_]!=l&&n.plots[_].pub(o,l,s,a,c,d,m)}},e!=null&&(ea[e]=n)),n}var mo=1,Lr=2;function Dn(e,t,n){let o=e.mode,l=e.series[t],s=o==2?e._data[t]:e._data,a=e.scales,c=e.bbox,d=s[0],
m=o==2?s[1]:s[t],_=o==2?a[l.facets[0].scale]:a[e.series[0].scale],h=o==2?a[l.facets[1].scale]:a[l.scale],b=c.left,w=c.top,k=c.width,A=c.height,P=e.valToPosH,E=e.valToPosV;return _.ori==0?n(l,d,m,_,h,P,
E,b,w,k,A,Cl,_o,Ml,Fa,Ha):n(l,d,m,_,h,E,P,w,b,A,k,Tl,go,Gr,Ba,$a)}function Wr(e,t){let n=0,o=0,l=se(e.bands,$r);for(let s=0;s<l.length;s++){let a=l[s];a.series[0]==t?n=a.dir:a.series[1]==t&&(a.dir==1?
o|=1:o|=2)}return[n,o==1?-1:o==2?1:o==3?2:0]}function Jf(e,t,n,o,l){let s=e.mode,a=e.series[t],c=s==2?a.facets[1].scale:a.scale,d=e.scales[c];return l==-1?d.min:l==1?d.max:d.distr==3?d.dir==1?d.min:d.
max:0}function tn(e,t,n,o,l,s){return Dn(e,t,(a,c,d,m,_,h,b,w,k,A,P)=>{let E=a.pxRound,v=m.dir*(m.ori==0?1:-1),L=m.ori==0?_o:go,x,K;v==1?(x=n,K=o):(x=o,K=n);let F=E(h(c[x],m,A,w)),Q=E(b(d[x],_,P,k)),U=E(
h(c[K],m,A,w)),Z=E(b(s==1?_.max:_.min,_,P,k)),V=new Path2D(l);return L(V,U,Z),L(V,F,Z),L(V,F,Q),V})}function xl(e,t,n,o,l,s){let a=null;if(e.length>0){a=new Path2D;let c=t==0?Ml:Gr,d=n;for(let h=0;h<e.
length;h++){let b=e[h];if(b[1]>b[0]){let w=b[0]-d;w>0&&c(a,d,o,w,o+s),d=b[1]}}let m=n+l-d,_=10;m>0&&c(a,d,o-_/2,m,o+s+_)}return a}function Zf(e,t,n){let o=e[e.length-1];o&&o[0]==t?o[1]=n:e.push([t,n])}
function qr(e,t,n,o,l,s,a){let c=[],d=e.length;for(let m=l==1?n:o;m>=n&&m<=o;m+=l)if(t[m]===null){let h=m,b=m;if(l==1)for(;++m<=o&&t[m]===null;)b=m;else for(;--m>=n&&t[m]===null;)b=m;let w=s(e[h]),k=b==
h?w:s(e[b]),A=h-l;w=a<=0&&A>=0&&A<d?s(e[A]):w;let E=b+l;k=a>=0&&E>=0&&E<d?s(e[E]):k,k>=w&&c.push([w,k])}return c}function ta(e){return e==0?fa:e==1?Be:t=>Pn(t,e)}function Oa(e){let t=e==0?Cl:Tl,n=e==0?
(l,s,a,c,d,m)=>{l.arcTo(s,a,c,d,m)}:(l,s,a,c,d,m)=>{l.arcTo(a,s,d,c,m)},o=e==0?(l,s,a,c,d)=>{l.rect(s,a,c,d)}:(l,s,a,c,d)=>{l.rect(a,s,d,c)};return(l,s,a,c,d,m=0,_=0)=>{m==0&&_==0?o(l,s,a,c,d):(m=Ft(m,
c/2,d/2),_=Ft(_,c/2,d/2),t(l,s+m,a),n(l,s+c,a,s+c,a+d,m),n(l,s+c,a+d,s,a+d,_),n(l,s,a+d,s,a,_),n(l,s,a,s+c,a,m),l.closePath())}}var Cl=(e,t,n)=>{e.moveTo(t,n)},Tl=(e,t,n)=>{e.moveTo(n,t)},_o=(e,t,n)=>{
e.lineTo(t,n)},go=(e,t,n)=>{e.lineTo(n,t)},Ml=Oa(0),Gr=Oa(1),Fa=(e,t,n,o,l,s)=>{e.arc(t,n,o,l,s)},Ba=(e,t,n,o,l,s)=>{e.arc(n,t,o,l,s)},Ha=(e,t,n,o,l,s,a)=>{e.bezierCurveTo(t,n,o,l,s,a)},$a=(e,t,n,o,l,s,a)=>{
e.bezierCurveTo(n,t,l,o,a,s)};function Ia(e){return(t,n,o,l,s)=>Dn(t,n,(a,c,d,m,_,h,b,w,k,A,P)=>{let{pxRound:E,points:v}=a,L,x;m.ori==0?(L=Cl,x=Fa):(L=Tl,x=Ba);let K=he(v.width*ue,3),F=(v.size-v.width)/
2*ue,Q=he(F*2,3),U=new Path2D,Z=new Path2D,{left:V,top:M,width:W,height:D}=t.bbox;Ml(Z,V-Q,M-Q,W+Q*2,D+Q*2);let G=z=>{if(d[z]!=null){let ne=E(h(c[z],m,A,w)),I=E(b(d[z],_,P,k));L(U,ne+F,I),x(U,ne,I,F,0,
_l*2)}};if(s)s.forEach(G);else for(let z=o;z<=l;z++)G(z);return{stroke:K>0?U:null,fill:U,clip:Z,flags:mo|Lr}})}function za(e){return(t,n,o,l,s,a)=>{o!=l&&(s!=o&&a!=o&&e(t,n,o),s!=l&&a!=l&&e(t,n,l),e(t,
n,a))}}var Xf=za(_o),ep=za(go);function Va(e){let t=se(e?.alignGaps,0);return(n,o,l,s)=>Dn(n,o,(a,c,d,m,_,h,b,w,k,A,P)=>{[l,s]=yl(d,l,s);let E=a.pxRound,v=D=>E(h(D,m,A,w)),L=D=>E(b(D,_,P,k)),x,K;m.ori==
0?(x=_o,K=Xf):(x=go,K=ep);let F=m.dir*(m.ori==0?1:-1),Q={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:mo},U=Q.stroke,Z=!1;if(s-l>=A*4){let D=H=>n.posToVal(H,m.key,!0),G=null,z=null,
ne,I,st,Se=v(c[F==1?l:s]),oe=v(c[l]),pe=v(c[s]),X=D(F==1?oe+1:pe-1);for(let H=F==1?l:s;H>=l&&H<=s;H+=F){let De=c[H],ke=(F==1?De<X:De>X)?Se:v(De),ce=d[H];ke==Se?ce!=null?(I=ce,G==null?(x(U,ke,L(I)),ne=
G=z=I):I<G?G=I:I>z&&(z=I)):ce===null&&(Z=!0):(G!=null&&K(U,Se,L(G),L(z),L(ne),L(I)),ce!=null?(I=ce,x(U,ke,L(I)),G=z=ne=I):(G=z=null,ce===null&&(Z=!0)),Se=ke,X=D(Se+F))}G!=null&&G!=z&&st!=Se&&K(U,Se,L(
G),L(z),L(ne),L(I))}else for(let D=F==1?l:s;D>=l&&D<=s;D+=F){let G=d[D];G===null?Z=!0:G!=null&&x(U,v(c[D]),L(G))}let[M,W]=Wr(n,o);if(a.fill!=null||M!=0){let D=Q.fill=new Path2D(U),G=a.fillTo(n,o,a.min,
a.max,M),z=L(G),ne=v(c[l]),I=v(c[s]);F==-1&&([I,ne]=[ne,I]),x(D,I,z),x(D,ne,z)}if(!a.spanGaps){let D=[];Z&&D.push(...qr(c,d,l,s,F,v,t)),Q.gaps=D=a.gaps(n,o,l,s,D),Q.clip=xl(D,m.ori,w,k,A,P)}return W!=
0&&(Q.band=W==2?[tn(n,o,l,s,U,-1),tn(n,o,l,s,U,1)]:tn(n,o,l,s,U,W)),Q})}function tp(e){let t=se(e.align,1),n=se(e.ascDesc,!1),o=se(e.alignGaps,0),l=se(e.extend,!1);return(s,a,c,d)=>Dn(s,a,(m,_,h,b,w,k,A,P,E,v,L)=>{
[c,d]=yl(h,c,d);let x=m.pxRound,{left:K,width:F}=s.bbox,Q=oe=>x(k(oe,b,v,P)),U=oe=>x(A(oe,w,L,E)),Z=b.ori==0?_o:go,V={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:mo},M=V.stroke,W=b.
dir*(b.ori==0?1:-1),D=U(h[W==1?c:d]),G=Q(_[W==1?c:d]),z=G,ne=G;l&&t==-1&&(ne=K,Z(M,ne,D)),Z(M,G,D);for(let oe=W==1?c:d;oe>=c&&oe<=d;oe+=W){let pe=h[oe];if(pe==null)continue;let X=Q(_[oe]),H=U(pe);t==1?
Z(M,X,D):Z(M,z,H),Z(M,X,H),D=H,z=X}let I=z;l&&t==1&&(I=K+F,Z(M,I,D));let[st,Se]=Wr(s,a);if(m.fill!=null||st!=0){let oe=V.fill=new Path2D(M),pe=m.fillTo(s,a,m.min,m.max,st),X=U(pe);Z(oe,I,X),Z(oe,ne,X)}
if(!m.spanGaps){let oe=[];oe.push(...qr(_,h,c,d,W,Q,o));let pe=m.width*ue/2,X=n||t==1?pe:-pe,H=n||t==-1?-pe:pe;oe.forEach(De=>{De[0]+=X,De[1]+=H}),V.gaps=oe=m.gaps(s,a,c,d,oe),V.clip=xl(oe,b.ori,P,E,v,
L)}return Se!=0&&(V.band=Se==2?[tn(s,a,c,d,M,-1),tn(s,a,c,d,M,1)]:tn(s,a,c,d,M,Se)),V})}function na(e,t,n,o,l,s,a=me){if(e.length>1){let c=null;for(let d=0,m=1/0;d<e.length;d++)if(t[d]!==void 0){if(c!=
null){let _=He(e[d]-e[c]);_<m&&(m=_,a=He(n(e[d],o,l,s)-n(e[c],o,l,s)))}c=d}}return a}function np(e){e=e||Io;let t=se(e.size,[.6,me,1]),n=e.align||0,o=e.gap||0,l=e.radius;l=l==null?[0,0]:typeof l=="num\
ber"?[l,0]:l;let s=te(l),a=1-t[0],c=se(t[1],me),d=se(t[2],1),m=se(e.disp,Io),_=se(e.each,w=>{}),{fill:h,stroke:b}=m;return(w,k,A,P)=>Dn(w,k,(E,v,L,x,K,F,Q,U,Z,V,M)=>{let W=E.pxRound,D=n,G=o*ue,z=c*ue,
ne=d*ue,I,st;x.ori==0?[I,st]=s(w,k):[st,I]=s(w,k);let Se=x.dir*(x.ori==0?1:-1),oe=x.ori==0?Ml:Gr,pe=x.ori==0?_:(O,_e,Ne,Bn,gn,Ht,bn)=>{_(O,_e,Ne,gn,Bn,bn,Ht)},X=se(w.bands,$r).find(O=>O.series[0]==k),
H=X!=null?X.dir:0,De=E.fillTo(w,k,E.min,E.max,H),Xe=W(Q(De,K,M,Z)),ke,ce,At,ct=V,Te=W(E.width*ue),Bt=!1,Yt=null,yt=null,nn=null,Nn=null;h!=null&&(Te==0||b!=null)&&(Bt=!0,Yt=h.values(w,k,A,P),yt=new Map,
new Set(Yt).forEach(O=>{O!=null&&yt.set(O,new Path2D)}),Te>0&&(nn=b.values(w,k,A,P),Nn=new Map,new Set(nn).forEach(O=>{O!=null&&Nn.set(O,new Path2D)})));let{x0:On,size:bo}=m;if(On!=null&&bo!=null){D=1,
v=On.values(w,k,A,P),On.unit==2&&(v=v.map(Ne=>w.posToVal(U+Ne*V,x.key,!0)));let O=bo.values(w,k,A,P);bo.unit==2?ce=O[0]*V:ce=F(O[0],x,V,U)-F(0,x,V,U),ct=na(v,L,F,x,V,U,ct),At=ct-ce+G}else ct=na(v,L,F,
x,V,U,ct),At=ct*a+G,ce=ct-At;At<1&&(At=0),Te>=ce/2&&(Te=0),At<5&&(W=fa);let Vo=At>0,hn=ct-At-(Vo?Te:0);ce=W(Mr(hn,ne,z)),ke=(D==0?ce/2:D==Se?0:ce)-D*Se*((D==0?G/2:0)+(Vo?Te/2:0));let et={stroke:null,fill:null,
clip:null,band:null,gaps:null,flags:0},Fn=Bt?null:new Path2D,Qt=null;if(X!=null)Qt=w.data[X.series[1]];else{let{y0:O,y1:_e}=m;O!=null&&_e!=null&&(L=_e.values(w,k,A,P),Qt=O.values(w,k,A,P))}let _n=I*ce,
J=st*ce;for(let O=Se==1?A:P;O>=A&&O<=P;O+=Se){let _e=L[O];if(_e==null)continue;if(Qt!=null){let it=Qt[O]??0;if(_e-it==0)continue;Xe=Q(it,K,M,Z)}let Ne=x.distr!=2||m!=null?v[O]:O,Bn=F(Ne,x,V,U),gn=Q(se(
_e,De),K,M,Z),Ht=W(Bn-ke),bn=W(rt(gn,Xe)),ft=W(Ft(gn,Xe)),vt=bn-ft;if(_e!=null){let it=_e<0?J:_n,Lt=_e<0?_n:J;Bt?(Te>0&&nn[O]!=null&&oe(Nn.get(nn[O]),Ht,ft+bt(Te/2),ce,rt(0,vt-Te),it,Lt),Yt[O]!=null&&
oe(yt.get(Yt[O]),Ht,ft+bt(Te/2),ce,rt(0,vt-Te),it,Lt)):oe(Fn,Ht,ft+bt(Te/2),ce,rt(0,vt-Te),it,Lt),pe(w,k,O,Ht-Te/2,ft,ce+Te,vt)}}return Te>0?et.stroke=Bt?Nn:Fn:Bt||(et._fill=E.width==0?E._fill:E._stroke??
E._fill,et.width=0),et.fill=Bt?yt:Fn,et})}function op(e,t){let n=se(t?.alignGaps,0);return(o,l,s,a)=>Dn(o,l,(c,d,m,_,h,b,w,k,A,P,E)=>{[s,a]=yl(m,s,a);let v=c.pxRound,L=I=>v(b(I,_,P,k)),x=I=>v(w(I,h,E,
A)),K,F,Q;_.ori==0?(K=Cl,Q=_o,F=Ha):(K=Tl,Q=go,F=$a);let U=_.dir*(_.ori==0?1:-1),Z=L(d[U==1?s:a]),V=Z,M=[],W=[];for(let I=U==1?s:a;I>=s&&I<=a;I+=U)if(m[I]!=null){let Se=d[I],oe=L(Se);M.push(V=oe),W.push(
x(m[I]))}let D={stroke:e(M,W,K,Q,F,v),fill:null,clip:null,band:null,gaps:null,flags:mo},G=D.stroke,[z,ne]=Wr(o,l);if(c.fill!=null||z!=0){let I=D.fill=new Path2D(G),st=c.fillTo(o,l,c.min,c.max,z),Se=x(
st);Q(I,V,Se),Q(I,Z,Se)}if(!c.spanGaps){let I=[];I.push(...qr(d,m,s,a,U,L,n)),D.gaps=I=c.gaps(o,l,s,a,I),D.clip=xl(I,_.ori,k,A,P,E)}return ne!=0&&(D.band=ne==2?[tn(o,l,s,a,G,-1),tn(o,l,s,a,G,1)]:tn(o,
l,s,a,G,ne)),D})}function lp(e){return op(rp,e)}function rp(e,t,n,o,l,s){let a=e.length;if(a<2)return null;let c=new Path2D;if(n(c,e[0],t[0]),a==2)o(c,e[1],t[1]);else{let d=Array(a),m=Array(a-1),_=Array(
a-1),h=Array(a-1);for(let b=0;b<a-1;b++)_[b]=t[b+1]-t[b],h[b]=e[b+1]-e[b],m[b]=_[b]/h[b];d[0]=m[0];for(let b=1;b<a-1;b++)m[b]===0||m[b-1]===0||m[b-1]>0!=m[b]>0?d[b]=0:(d[b]=3*(h[b-1]+h[b])/((2*h[b]+h[b-
1])/m[b-1]+(h[b]+2*h[b-1])/m[b]),isFinite(d[b])||(d[b]=0));d[a-1]=m[a-2];for(let b=0;b<a-1;b++)l(c,e[b]+h[b]/3,t[b]+d[b]*h[b]/3,e[b+1]-h[b]/3,t[b+1]-d[b+1]*h[b]/3,e[b+1],t[b+1])}return c}var Rr=new Set;
function oa(){for(let e of Rr)e.syncRect(!0)}ho&&(Rn(Hc,uo,oa),Rn($c,uo,oa,!0),Rn(gl,uo,()=>{Ke.pxRatio=ue}));var sp=Va(),ip=Ia();function la(e,t,n,o){return(o?[e[0],e[1]].concat(e.slice(2)):[e[0]].concat(
e.slice(1))).map((s,a)=>Er(s,a,t,n))}function ap(e,t){return e.map((n,o)=>o==0?{}:Ee({},t,n))}function Er(e,t,n,o){return Ee({},t==0?n:o,e)}function Ua(e,t,n){return t==null?fo:[t,n]}var up=Ua;function cp(e,t,n){
return t==null?fo:bl(t,n,Br,!0)}function Wa(e,t,n,o){return t==null?fo:vl(t,n,e.scales[o].log,!1)}var fp=Wa;function qa(e,t,n,o){return t==null?fo:Fr(t,n,e.scales[o].log,!1)}var pp=qa;function dp(e,t,n,o,l){
let s=rt(Fi(e),Fi(t)),a=t-e,c=Ot(l/o*a,n);do{let d=n[c],m=o*d/a;if(m>=l&&s+(d<5?mn.get(d):0)<=17)return[d,m]}while(++c<n.length);return[0,0]}function ra(e){let t,n;return e=e.replace(/(\d+)px/,(o,l)=>(t=
Be((n=+l)*ue))+"px"),[e,t,n]}function mp(e){e.show&&[e.font,e.labelFont].forEach(t=>{let n=he(t[2]*ue,1);t[0]=t[0].replace(/[0-9.]+px/,n+"px"),t[1]=n})}function Ke(e,t,n){let o={mode:se(e.mode,1)},l=o.
mode;function s(r,u,f,p){let g=u.valToPct(r);return p+f*(u.dir==-1?1-g:g)}function a(r,u,f,p){let g=u.valToPct(r);return p+f*(u.dir==-1?g:1-g)}function c(r,u,f,p){return u.ori==0?s(r,u,f,p):a(r,u,f,p)}
o.valToPosH=s,o.valToPosV=a;let d=!1;o.status=0;let m=o.root=Mt(yc);if(e.id!=null&&(m.id=e.id),gt(m,e.class),e.title){let r=Mt(kc,m);r.textContent=e.title}let _=Nt("canvas"),h=o.ctx=_.getContext("2d"),
b=Mt(xc,m);Rn("click",b,r=>{r.target===k&&(be!=Kn||xe!=Yn)&&je.click(o,r)},!0);let w=o.under=Mt(Cc,b);b.appendChild(_);let k=o.over=Mt(Tc,b);e=po(e);let A=+se(e.pxAlign,1),P=ta(A);(e.plugins||[]).forEach(
r=>{r.opts&&(e=r.opts(o,e)||e)});let E=e.ms||.001,v=o.series=l==1?la(e.series||[],Ki,Xi,!1):ap(e.series||[null],Zi),L=o.axes=la(e.axes||[],ji,Qi,!0),x=o.scales={},K=o.bands=e.bands||[];K.forEach(r=>{r.
fill=te(r.fill||null),r.dir=se(r.dir,-1)});let F=l==2?v[1].facets[0].scale:v[0].scale,Q={axes:Su,series:gu},U=(e.drawOrder||["axes","series"]).map(r=>Q[r]);function Z(r){let u=r.distr==3?f=>en(f>0?f:r.
clamp(o,f,r.min,r.max,r.key)):r.distr==4?f=>wr(f,r.asinh):r.distr==100?f=>r.fwd(f):f=>f;return f=>{let p=u(f),{_min:g,_max:y}=r,S=y-g;return(p-g)/S}}function V(r){let u=x[r];if(u==null){let f=(e.scales||
Io)[r]||Io;if(f.from!=null){V(f.from);let p=Ee({},x[f.from],f,{key:r});p.valToPct=Z(p),x[r]=p}else{u=x[r]=Ee({},r==F?Da:Qf,f),u.key=r;let p=u.time,g=u.range,y=dn(g);if((r!=F||l==2&&!p)&&(y&&(g[0]==null||
g[1]==null)&&(g={min:g[0]==null?Di:{mode:1,hard:g[0],soft:g[0]},max:g[1]==null?Di:{mode:1,hard:g[1],soft:g[1]}},y=!1),!y&&kl(g))){let S=g;g=(C,T,R)=>T==null?fo:bl(T,R,S)}u.range=te(g||(p?up:r==F?u.distr==
3?fp:u.distr==4?pp:Ua:u.distr==3?Wa:u.distr==4?qa:cp)),u.auto=te(y?!1:u.auto),u.clamp=te(u.clamp||Yf),u._min=u._max=null,u.valToPct=Z(u)}}}V("x"),V("y"),l==1&&v.forEach(r=>{V(r.scale)}),L.forEach(r=>{
V(r.scale)});for(let r in e.scales)V(r);let M=x[F],W=M.distr,D,G;M.ori==0?(gt(m,vc),D=s,G=a):(gt(m,Sc),D=a,G=s);let z={};for(let r in x){let u=x[r];(u.min!=null||u.max!=null)&&(z[r]={min:u.min,max:u.max},
u.min=u.max=null)}let ne=e.tzDate||(r=>new Date(Be(r/E))),I=e.fmtDate||Ir,st=E==1?Sf(ne):Cf(ne),Se=Wi(ne,Ui(E==1?vf:xf,I)),oe=Gi(ne,qi(Mf,I)),pe=[],X=o.legend=Ee({},Lf,e.legend),H=o.cursor=Ee({},Ff,{drag:{
y:l==2}},e.cursor),De=X.show,Xe=H.show,ke=X.markers;X.idxs=pe,ke.width=te(ke.width),ke.dash=te(ke.dash),ke.stroke=te(ke.stroke),ke.fill=te(ke.fill);let ce,At,ct,Te=[],Bt=[],Yt,yt=!1,nn={};if(X.live){let r=v[1]?
v[1].values:null;yt=r!=null,Yt=yt?r(o,1,0):{_:0};for(let u in Yt)nn[u]=Nr}if(De)if(ce=Nt("table",Ec,m),ct=Nt("tbody",null,ce),X.mount(o,ce),yt){At=Nt("thead",null,ce,ct);let r=Nt("tr",null,At);Nt("th",
null,r);for(var Nn in Yt)Nt("th",yi,r).textContent=Nn}else gt(ce,Nc),X.live&&gt(ce,Dc);let On={show:!0},bo={show:!1};function Vo(r,u){if(u==0&&(yt||!X.live||l==2))return fo;let f=[],p=Nt("tr",Oc,ct,ct.
childNodes[u]);gt(p,r.class),r.show||gt(p,Ln);let g=Nt("th",null,p);if(ke.show){let C=Mt(Fc,g);if(u>0){let T=ke.width(o,u);T&&(C.style.border=T+"px "+ke.dash(o,u)+" "+ke.stroke(o,u)),C.style.background=
ke.fill(o,u)}}let y=Mt(yi,g);r.label instanceof HTMLElement?y.appendChild(r.label):y.textContent=r.label,u>0&&(ke.show||(y.style.color=r.width>0?ke.stroke(o,u):ke.fill(o,u)),et("click",g,C=>{if(H._lock)
return;yn(C);let T=v.indexOf(r);if((C.ctrlKey||C.metaKey)!=X.isolate){let R=v.some((N,B)=>B>0&&B!=T&&N.show);v.forEach((N,B)=>{B>0&&It(B,R?B==T?On:bo:On,!0,Re.setSeries)})}else It(T,{show:!r.show},!0,
Re.setSeries)},!1),$n&&et(xi,g,C=>{H._lock||(yn(C),It(v.indexOf(r),Jn,!0,Re.setSeries))},!1));for(var S in Yt){let C=Nt("td",Bc,p);C.textContent="--",f.push(C)}return[p,f]}let hn=new Map;function et(r,u,f,p=!0){
let g=hn.get(u)||{},y=H.bind[r](o,u,f,p);y&&(Rn(r,u,g[r]=y),hn.set(u,g))}function Fn(r,u,f){let p=hn.get(u)||{};for(let g in p)(r==null||g==r)&&(Tr(g,u,p[g]),delete p[g]);r==null&&hn.delete(u)}let Qt=0,
_n=0,J=0,O=0,_e=0,Ne=0,Bn=_e,gn=Ne,Ht=J,bn=O,ft=0,vt=0,it=0,Lt=0;o.bbox={};let Pl=!1,Uo=!1,Hn=!1,wn=!1,Wo=!1,St=!1;function Al(r,u,f){(f||r!=o.width||u!=o.height)&&Jr(r,u),Wn(!1),Hn=!0,Uo=!0,qn()}function Jr(r,u){
o.width=Qt=J=r,o.height=_n=O=u,_e=Ne=0,cu(),fu();let f=o.bbox;ft=f.left=Pn(_e*ue,.5),vt=f.top=Pn(Ne*ue,.5),it=f.width=Pn(J*ue,.5),Lt=f.height=Pn(O*ue,.5)}let iu=3;function au(){let r=!1,u=0;for(;!r;){
u++;let f=yu(u),p=vu(u);r=u==iu||f&&p,r||(Jr(o.width,o.height),Uo=!0)}}function uu({width:r,height:u}){Al(r,u)}o.setSize=uu;function cu(){let r=!1,u=!1,f=!1,p=!1;L.forEach((g,y)=>{if(g.show&&g._show){
let{side:S,_size:C}=g,T=S%2,R=g.label!=null?g.labelSize:0,N=C+R;N>0&&(T?(J-=N,S==3?(_e+=N,p=!0):f=!0):(O-=N,S==0?(Ne+=N,r=!0):u=!0))}}),vn[0]=r,vn[1]=f,vn[2]=u,vn[3]=p,J-=on[1]+on[3],_e+=on[3],O-=on[2]+
on[0],Ne+=on[0]}function fu(){let r=_e+J,u=Ne+O,f=_e,p=Ne;function g(y,S){switch(y){case 1:return r+=S,r-S;case 2:return u+=S,u-S;case 3:return f-=S,f+S;case 0:return p-=S,p+S}}L.forEach((y,S)=>{if(y.
show&&y._show){let C=y.side;y._pos=g(C,y._size),y.label!=null&&(y._lpos=g(C,y.labelSize))}})}if(H.dataIdx==null){let r=H.hover,u=r.skip=new Set(r.skip??[]);u.add(void 0);let f=r.prox=te(r.prox),p=r.bias??=
0;H.dataIdx=(g,y,S,C)=>{if(y==0)return S;let T=S,R=f(g,y,S,C)??me,N=R>=0&&R<me,B=M.ori==0?J:O,j=H.left,ie=t[0],le=t[y];if(u.has(le[S])){T=null;let ee=null,q=null,$;if(p==0||p==-1)for($=S;ee==null&&$-- >
0;)u.has(le[$])||(ee=$);if(p==0||p==1)for($=S;q==null&&$++<le.length;)u.has(le[$])||(q=$);if(ee!=null||q!=null)if(N){let ye=ee==null?-1/0:D(ie[ee],M,B,0),Me=q==null?1/0:D(ie[q],M,B,0),We=j-ye,de=Me-j;
We<=de?We<=R&&(T=ee):de<=R&&(T=q)}else T=q==null?ee:ee==null?q:S-ee<=q-S?ee:q}else N&&He(j-D(ie[S],M,B,0))>R&&(T=null);return T}}let yn=r=>{H.event=r};H.idxs=pe,H._lock=!1;let Ye=H.points;Ye.show=te(Ye.
show),Ye.size=te(Ye.size),Ye.stroke=te(Ye.stroke),Ye.width=te(Ye.width),Ye.fill=te(Ye.fill);let $t=o.focus=Ee({},e.focus||{alpha:.3},H.focus),$n=$t.prox>=0,In=$n&&Ye.one,kt=[],zn=[],Vn=[];function Zr(r,u){
let f=Ye.show(o,u);if(f instanceof HTMLElement)return gt(f,Rc),gt(f,r.class),Kt(f,-10,-10,J,O),k.insertBefore(f,kt[u]),f}function Xr(r,u){if(l==1||u>0){let f=l==1&&x[r.scale].time,p=r.value;r.value=f?
$i(p)?Gi(ne,qi(p,I)):p||oe:p||Gf,r.label=r.label||(f?Hf:Bf)}if(In||u>0){r.width=r.width==null?1:r.width,r.paths=r.paths||sp||Yc,r.fillTo=te(r.fillTo||Jf),r.pxAlign=+se(r.pxAlign,A),r.pxRound=ta(r.pxAlign),
r.stroke=te(r.stroke||null),r.fill=te(r.fill||null),r._stroke=r._fill=r._paths=r._focus=null;let f=jf(rt(1,r.width),1),p=r.points=Ee({},{size:f,width:rt(1,f*.2),stroke:r.stroke,space:f*2,paths:ip,_stroke:null,
_fill:null},r.points);p.show=te(p.show),p.filter=te(p.filter),p.fill=te(p.fill),p.stroke=te(p.stroke),p.paths=te(p.paths),p.pxAlign=r.pxAlign}if(De){let f=Vo(r,u);Te.splice(u,0,f[0]),Bt.splice(u,0,f[1]),
X.values.push(null)}if(Xe){pe.splice(u,0,null);let f=null;In?u==0&&(f=Zr(r,u)):u>0&&(f=Zr(r,u)),kt.splice(u,0,f),zn.splice(u,0,0),Vn.splice(u,0,0)}Ue("addSeries",u)}function pu(r,u){u=u??v.length,r=l==
1?Er(r,u,Ki,Xi):Er(r,u,{},Zi),v.splice(u,0,r),Xr(v[u],u)}o.addSeries=pu;function du(r){if(v.splice(r,1),De){X.values.splice(r,1),Bt.splice(r,1);let u=Te.splice(r,1)[0];Fn(null,u.firstChild),u.remove()}
Xe&&(pe.splice(r,1),kt.splice(r,1)[0].remove(),zn.splice(r,1),Vn.splice(r,1)),Ue("delSeries",r)}o.delSeries=du;let vn=[!1,!1,!1,!1];function mu(r,u){if(r._show=r.show,r.show){let f=r.side%2,p=x[r.scale];
p==null&&(r.scale=f?v[1].scale:F,p=x[r.scale]);let g=p.time;r.size=te(r.size),r.space=te(r.space),r.rotate=te(r.rotate),dn(r.incrs)&&r.incrs.forEach(S=>{!mn.has(S)&&mn.set(S,ma(S))}),r.incrs=te(r.incrs||
(p.distr==2?bf:g?E==1?yf:kf:An)),r.splits=te(r.splits||(g&&p.distr==1?st:p.distr==3?Pr:p.distr==4?zf:If)),r.stroke=te(r.stroke),r.grid.stroke=te(r.grid.stroke),r.ticks.stroke=te(r.ticks.stroke),r.border.
stroke=te(r.border.stroke);let y=r.values;r.values=dn(y)&&!dn(y[0])?te(y):g?dn(y)?Wi(ne,Ui(y,I)):$i(y)?Tf(ne,y):y||Se:y||$f,r.filter=te(r.filter||(p.distr>=3&&p.log==10?Wf:p.distr==3&&p.log==2?qf:pa)),
r.font=ra(r.font),r.labelFont=ra(r.labelFont),r._size=r.size(o,null,u,0),r._space=r._rotate=r._incrs=r._found=r._splits=r._values=null,r._size>0&&(vn[u]=!0,r._el=Mt(Mc,b))}}function wo(r,u,f,p){let[g,
y,S,C]=f,T=u%2,R=0;return T==0&&(C||y)&&(R=u==0&&!g||u==2&&!S?Be(ji.size/3):0),T==1&&(g||S)&&(R=u==1&&!y||u==3&&!C?Be(Qi.size/2):0),R}let es=o.padding=(e.padding||[wo,wo,wo,wo]).map(r=>te(se(r,wo))),on=o.
_padding=es.map((r,u)=>r(o,u,vn,0)),Ge,$e=null,Ie=null,qo=l==1?v[0].idxs:null,Rt=null,yo=!1;function ts(r,u){if(t=r??[],o.data=o._data=t,l==2){Ge=0;for(let f=1;f<v.length;f++)Ge+=t[f][0].length}else{t.
length==0&&(o.data=o._data=t=[[]]),Rt=t[0],Ge=Rt.length;let f=t;if(W==2){f=t.slice();let p=f[0]=Array(Ge);for(let g=0;g<Ge;g++)p[g]=g}o._data=t=f}if(Wn(!0),Ue("setData"),W==2&&(Hn=!0),u!==!1){let f=M;
f.auto(o,yo)?Ll():rn(F,f.min,f.max),wn=wn||H.left>=0,St=!0,qn()}}o.setData=ts;function Ll(){yo=!0;let r,u;l==1&&(Ge>0?($e=qo[0]=0,Ie=qo[1]=Ge-1,r=t[0][$e],u=t[0][Ie],W==2?(r=$e,u=Ie):r==u&&(W==3?[r,u]=
vl(r,r,M.log,!1):W==4?[r,u]=Fr(r,r,M.log,!1):M.time?u=r+Be(86400/E):[r,u]=bl(r,u,Br,!0))):($e=qo[0]=r=null,Ie=qo[1]=u=null)),rn(F,r,u)}let Go,Un,Rl,El,Dl,Nl,Ol,Fl,Bl,at;function ns(r,u,f,p,g,y){r??=Si,
f??=$r,p??="butt",g??=Si,y??="round",r!=Go&&(h.strokeStyle=Go=r),g!=Un&&(h.fillStyle=Un=g),u!=Rl&&(h.lineWidth=Rl=u),y!=Dl&&(h.lineJoin=Dl=y),p!=Nl&&(h.lineCap=Nl=p),f!=El&&h.setLineDash(El=f)}function os(r,u,f,p){
u!=Un&&(h.fillStyle=Un=u),r!=Ol&&(h.font=Ol=r),f!=Fl&&(h.textAlign=Fl=f),p!=Bl&&(h.textBaseline=Bl=p)}function Hl(r,u,f,p,g=0){if(p.length>0&&r.auto(o,yo)&&(u==null||u.min==null)){let y=se($e,0),S=se(
Ie,p.length-1),C=f.min==null?Uc(p,y,S,g,r.distr==3):[f.min,f.max];r.min=Ft(r.min,f.min=C[0]),r.max=rt(r.max,f.max=C[1])}}let ls={min:null,max:null};function hu(){for(let p in x){let g=x[p];z[p]==null&&
(g.min==null||z[F]!=null&&g.auto(o,yo))&&(z[p]=ls)}for(let p in x){let g=x[p];z[p]==null&&g.from!=null&&z[g.from]!=null&&(z[p]=ls)}z[F]!=null&&Wn(!0);let r={};for(let p in z){let g=z[p];if(g!=null){let y=r[p]=
po(x[p],Zc);if(g.min!=null)Ee(y,g);else if(p!=F||l==2)if(Ge==0&&y.from==null){let S=y.range(o,null,null,p);y.min=S[0],y.max=S[1]}else y.min=me,y.max=-me}}if(Ge>0){v.forEach((p,g)=>{if(l==1){let y=p.scale,
S=z[y];if(S==null)return;let C=r[y];if(g==0){let T=C.range(o,C.min,C.max,y);C.min=T[0],C.max=T[1],$e=Ot(C.min,t[0]),Ie=Ot(C.max,t[0]),Ie-$e>1&&(t[0][$e]<C.min&&$e++,t[0][Ie]>C.max&&Ie--),p.min=Rt[$e],
p.max=Rt[Ie]}else p.show&&p.auto&&Hl(C,S,p,t[g],p.sorted);p.idxs[0]=$e,p.idxs[1]=Ie}else if(g>0&&p.show&&p.auto){let[y,S]=p.facets,C=y.scale,T=S.scale,[R,N]=t[g],B=r[C],j=r[T];B!=null&&Hl(B,z[C],y,R,y.
sorted),j!=null&&Hl(j,z[T],S,N,S.sorted),p.min=S.min,p.max=S.max}});for(let p in r){let g=r[p],y=z[p];if(g.from==null&&(y==null||y.min==null)){let S=g.range(o,g.min==me?null:g.min,g.max==-me?null:g.max,
p);g.min=S[0],g.max=S[1]}}}for(let p in r){let g=r[p];if(g.from!=null){let y=r[g.from];if(y.min==null)g.min=g.max=null;else{let S=g.range(o,y.min,y.max,p);g.min=S[0],g.max=S[1]}}}let u={},f=!1;for(let p in r){
let g=r[p],y=x[p];if(y.min!=g.min||y.max!=g.max){y.min=g.min,y.max=g.max;let S=y.distr;y._min=S==3?en(y.min):S==4?wr(y.min,y.asinh):S==100?y.fwd(y.min):y.min,y._max=S==3?en(y.max):S==4?wr(y.max,y.asinh):
S==100?y.fwd(y.max):y.max,u[p]=f=!0}}if(f){v.forEach((p,g)=>{l==2?g>0&&u.y&&(p._paths=null):u[p.scale]&&(p._paths=null)});for(let p in u)Hn=!0,Ue("setScale",p);Xe&&H.left>=0&&(wn=St=!0)}for(let p in z)
z[p]=null}function _u(r){let u=Mr($e-1,0,Ge-1),f=Mr(Ie+1,0,Ge-1);for(;r[u]==null&&u>0;)u--;for(;r[f]==null&&f<Ge-1;)f++;return[u,f]}function gu(){if(Ge>0){let r=v.some(u=>u._focus)&&at!=$t.alpha;r&&(h.
globalAlpha=at=$t.alpha),v.forEach((u,f)=>{if(f>0&&u.show&&(rs(f,!1),rs(f,!0),u._paths==null)){let p=at;at!=u.alpha&&(h.globalAlpha=at=u.alpha);let g=l==2?[0,t[f][0].length-1]:_u(t[f]);u._paths=u.paths(
o,f,g[0],g[1]),at!=p&&(h.globalAlpha=at=p)}}),v.forEach((u,f)=>{if(f>0&&u.show){let p=at;at!=u.alpha&&(h.globalAlpha=at=u.alpha),u._paths!=null&&ss(f,!1);{let g=u._paths!=null?u._paths.gaps:null,y=u.points.
show(o,f,$e,Ie,g),S=u.points.filter(o,f,y,g);(y||S)&&(u.points._paths=u.points.paths(o,f,$e,Ie,S),ss(f,!0))}at!=p&&(h.globalAlpha=at=p),Ue("drawSeries",f)}}),r&&(h.globalAlpha=at=1)}}function rs(r,u){
let f=u?v[r].points:v[r];f._stroke=f.stroke(o,r),f._fill=f.fill(o,r)}function ss(r,u){let f=u?v[r].points:v[r],{stroke:p,fill:g,clip:y,flags:S,_stroke:C=f._stroke,_fill:T=f._fill,_width:R=f.width}=f._paths;
R=he(R*ue,3);let N=null,B=R%2/2;u&&T==null&&(T=R>0?"#fff":C);let j=f.pxAlign==1&&B>0;if(j&&h.translate(B,B),!u){let ie=ft-R/2,le=vt-R/2,ee=it+R,q=Lt+R;N=new Path2D,N.rect(ie,le,ee,q)}u?$l(C,R,f.dash,f.
cap,T,p,g,S,y):bu(r,C,R,f.dash,f.cap,T,p,g,S,N,y),j&&h.translate(-B,-B)}function bu(r,u,f,p,g,y,S,C,T,R,N){let B=!1;T!=0&&K.forEach((j,ie)=>{if(j.series[0]==r){let le=v[j.series[1]],ee=t[j.series[1]],
q=(le._paths||Io).band;dn(q)&&(q=j.dir==1?q[0]:q[1]);let $,ye=null;le.show&&q&&qc(ee,$e,Ie)?(ye=j.fill(o,ie)||y,$=le._paths.clip):q=null,$l(u,f,p,g,ye,S,C,T,R,N,$,q),B=!0}}),B||$l(u,f,p,g,y,S,C,T,R,N)}
let is=mo|Lr;function $l(r,u,f,p,g,y,S,C,T,R,N,B){ns(r,u,f,p,g),(T||R||B)&&(h.save(),T&&h.clip(T),R&&h.clip(R)),B?(C&is)==is?(h.clip(B),N&&h.clip(N),Ko(g,S),jo(r,y,u)):C&Lr?(Ko(g,S),h.clip(B),jo(r,y,u)):
C&mo&&(h.save(),h.clip(B),N&&h.clip(N),Ko(g,S),h.restore(),jo(r,y,u)):(Ko(g,S),jo(r,y,u)),(T||R||B)&&h.restore()}function jo(r,u,f){f>0&&(u instanceof Map?u.forEach((p,g)=>{h.strokeStyle=Go=g,h.stroke(
p)}):u!=null&&r&&h.stroke(u))}function Ko(r,u){u instanceof Map?u.forEach((f,p)=>{h.fillStyle=Un=p,h.fill(f)}):u!=null&&r&&h.fill(u)}function wu(r,u,f,p){let g=L[r],y;if(p<=0)y=[0,0];else{let S=g._space=
g.space(o,r,u,f,p),C=g._incrs=g.incrs(o,r,u,f,p,S);y=dp(u,f,C,p,S)}return g._found=y}function Il(r,u,f,p,g,y,S,C,T,R){let N=S%2/2;A==1&&h.translate(N,N),ns(C,S,T,R,C),h.beginPath();let B,j,ie,le,ee=g+
(p==0||p==3?-y:y);f==0?(j=g,le=ee):(B=g,ie=ee);for(let q=0;q<r.length;q++)u[q]!=null&&(f==0?B=ie=r[q]:j=le=r[q],h.moveTo(B,j),h.lineTo(ie,le));h.stroke(),A==1&&h.translate(-N,-N)}function yu(r){let u=!0;
return L.forEach((f,p)=>{if(!f.show)return;let g=x[f.scale];if(g.min==null){f._show&&(u=!1,f._show=!1,Wn(!1));return}else f._show||(u=!1,f._show=!0,Wn(!1));let y=f.side,S=y%2,{min:C,max:T}=g,[R,N]=wu(
p,C,T,S==0?J:O);if(N==0)return;let B=g.distr==2,j=f._splits=f.splits(o,p,C,T,R,N,B),ie=g.distr==2?j.map($=>Rt[$]):j,le=g.distr==2?Rt[j[1]]-Rt[j[0]]:R,ee=f._values=f.values(o,f.filter(o,ie,p,N,le),p,N,
le);f._rotate=y==2?f.rotate(o,ee,p,N):0;let q=f._size;f._size=Pt(f.size(o,ee,p,r)),q!=null&&f._size!=q&&(u=!1)}),u}function vu(r){let u=!0;return es.forEach((f,p)=>{let g=f(o,p,vn,r);g!=on[p]&&(u=!1),
on[p]=g}),u}function Su(){for(let r=0;r<L.length;r++){let u=L[r];if(!u.show||!u._show)continue;let f=u.side,p=f%2,g,y,S=u.stroke(o,r),C=f==0||f==3?-1:1,[T,R]=u._found;if(u.label!=null){let nt=u.labelGap*
C,mt=Be((u._lpos+nt)*ue);os(u.labelFont[0],S,"center",f==2?"top":vi),h.save(),p==1?(g=y=0,h.translate(mt,Be(vt+Lt/2)),h.rotate((f==3?-_l:_l)/2)):(g=Be(ft+it/2),y=mt);let xn=ca(u.label)?u.label(o,r,T,R):
u.label;h.fillText(xn,g,y),h.restore()}if(R==0)continue;let N=x[u.scale],B=p==0?it:Lt,j=p==0?ft:vt,ie=u._splits,le=N.distr==2?ie.map(nt=>Rt[nt]):ie,ee=N.distr==2?Rt[ie[1]]-Rt[ie[0]]:T,q=u.ticks,$=u.border,
ye=q.show?q.size:0,Me=Be(ye*ue),We=Be((u.alignTo==2?u._size-ye-u.gap:u.gap)*ue),de=u._rotate*-_l/180,Pe=P(u._pos*ue),pt=(Me+We)*C,tt=Pe+pt;y=p==0?tt:0,g=p==1?tt:0;let xt=u.font[0],Et=u.align==1?io:u.align==
2?_r:de>0?io:de<0?_r:p==0?"center":f==3?_r:io,Vt=de||p==1?"middle":f==2?"top":vi;os(xt,S,Et,Vt);let dt=u.font[1]*u.lineGap,Ct=ie.map(nt=>P(c(nt,N,B,j))),Dt=u._values;for(let nt=0;nt<Dt.length;nt++){let mt=Dt[nt];
if(mt!=null){p==0?g=Ct[nt]:y=Ct[nt],mt=""+mt;let xn=mt.indexOf(`
`)==-1?[mt]:mt.split(/\n/gm);for(let ot=0;ot<xn.length;ot++){let Ts=xn[ot];de?(h.save(),h.translate(g,y+ot*dt),h.rotate(de),h.fillText(Ts,0,0),h.restore()):h.fillText(Ts,g,y+ot*dt)}}}q.show&&Il(Ct,q.filter(
o,le,r,R,ee),p,f,Pe,Me,he(q.width*ue,3),q.stroke(o,r),q.dash,q.cap);let Ut=u.grid;Ut.show&&Il(Ct,Ut.filter(o,le,r,R,ee),p,p==0?2:1,p==0?vt:ft,p==0?Lt:it,he(Ut.width*ue,3),Ut.stroke(o,r),Ut.dash,Ut.cap),
$.show&&Il([Pe],[1],p==0?1:0,p==0?1:2,p==1?vt:ft,p==1?Lt:it,he($.width*ue,3),$.stroke(o,r),$.dash,$.cap)}Ue("drawAxes")}function Wn(r){v.forEach((u,f)=>{f>0&&(u._paths=null,r&&(l==1?(u.min=null,u.max=
null):u.facets.forEach(p=>{p.min=null,p.max=null})))})}let Yo=!1,zl=!1,vo=[];function ku(){zl=!1;for(let r=0;r<vo.length;r++)Ue(...vo[r]);vo.length=0}function qn(){Yo||(rf(as),Yo=!0)}function xu(r,u=!1){
Yo=!0,zl=u,r(o),as(),u&&vo.length>0&&queueMicrotask(ku)}o.batch=xu;function as(){if(Pl&&(hu(),Pl=!1),Hn&&(au(),Hn=!1),Uo){if(ve(w,io,_e),ve(w,"top",Ne),ve(w,Fo,J),ve(w,Bo,O),ve(k,io,_e),ve(k,"top",Ne),
ve(k,Fo,J),ve(k,Bo,O),ve(b,Fo,Qt),ve(b,Bo,_n),_.width=Be(Qt*ue),_.height=Be(_n*ue),L.forEach(({_el:r,_show:u,_size:f,_pos:p,side:g})=>{if(r!=null)if(u){let y=g===3||g===0?f:0,S=g%2==1;ve(r,S?"left":"t\
op",p-y),ve(r,S?"width":"height",f),ve(r,S?"top":"left",S?Ne:_e),ve(r,S?"height":"width",S?O:J),Cr(r,Ln)}else gt(r,Ln)}),Go=Un=Rl=Dl=Nl=Ol=Fl=Bl=El=null,at=1,xo(!0),_e!=Bn||Ne!=gn||J!=Ht||O!=bn){Wn(!1);
let r=J/Ht,u=O/bn;if(Xe&&!wn&&H.left>=0){H.left*=r,H.top*=u,Gn&&Kt(Gn,Be(H.left),0,J,O),jn&&Kt(jn,0,Be(H.top),J,O);for(let f=0;f<kt.length;f++){let p=kt[f];p!=null&&(zn[f]*=r,Vn[f]*=u,Kt(p,Pt(zn[f]),Pt(
Vn[f]),J,O))}}if(we.show&&!Wo&&we.left>=0&&we.width>0){we.left*=r,we.width*=r,we.top*=u,we.height*=u;for(let f in jl)ve(Qn,f,we[f])}Bn=_e,gn=Ne,Ht=J,bn=O}Ue("setSize"),Uo=!1}Qt>0&&_n>0&&(h.clearRect(0,
0,_.width,_.height),Ue("drawClear"),U.forEach(r=>r()),Ue("draw")),we.show&&Wo&&(Qo(we),Wo=!1),Xe&&wn&&(kn(null,!0,!1),wn=!1),X.show&&X.live&&St&&(ql(),St=!1),d||(d=!0,o.status=1,Ue("ready")),yo=!1,Yo=
!1}o.redraw=(r,u)=>{Hn=u||!1,r!==!1?rn(F,M.min,M.max):qn()};function Vl(r,u){let f=x[r];if(f.from==null){if(Ge==0){let p=f.range(o,u.min,u.max,r);u.min=p[0],u.max=p[1]}if(u.min>u.max){let p=u.min;u.min=
u.max,u.max=p}if(Ge>1&&u.min!=null&&u.max!=null&&u.max-u.min<1e-16)return;r==F&&f.distr==2&&Ge>0&&(u.min=Ot(u.min,t[0]),u.max=Ot(u.max,t[0]),u.min==u.max&&u.max++),z[r]=u,Pl=!0,qn()}}o.setScale=Vl;let Ul,
Wl,Gn,jn,us,cs,Kn,Yn,fs,ps,be,xe,ln=!1,je=H.drag,ze=je.x,Ve=je.y;Xe&&(H.x&&(Ul=Mt(Ac,k)),H.y&&(Wl=Mt(Lc,k)),M.ori==0?(Gn=Ul,jn=Wl):(Gn=Wl,jn=Ul),be=H.left,xe=H.top);let we=o.select=Ee({show:!0,over:!0,
left:0,width:0,top:0,height:0},e.select),Qn=we.show?Mt(Pc,we.over?k:w):null;function Qo(r,u){if(we.show){for(let f in r)we[f]=r[f],f in jl&&ve(Qn,f,r[f]);u!==!1&&Ue("setSelect")}}o.setSelect=Qo;function Cu(r){
if(v[r].show)De&&Cr(Te[r],Ln);else if(De&&gt(Te[r],Ln),Xe){let f=In?kt[0]:kt[r];f!=null&&Kt(f,-10,-10,J,O)}}function rn(r,u,f){Vl(r,{min:u,max:f})}function It(r,u,f,p){u.focus!=null&&Lu(r),u.show!=null&&
v.forEach((g,y)=>{y>0&&(r==y||r==null)&&(g.show=u.show,Cu(y),l==2?(rn(g.facets[0].scale,null,null),rn(g.facets[1].scale,null,null)):rn(g.scale,null,null),qn())}),f!==!1&&Ue("setSeries",r,u),p&&Co("set\
Series",o,r,u)}o.setSeries=It;function Tu(r,u){Ee(K[r],u)}function Mu(r,u){r.fill=te(r.fill||null),r.dir=se(r.dir,-1),u=u??K.length,K.splice(u,0,r)}function Pu(r){r==null?K.length=0:K.splice(r,1)}o.addBand=
Mu,o.setBand=Tu,o.delBand=Pu;function Au(r,u){v[r].alpha=u,Xe&&kt[r]!=null&&(kt[r].style.opacity=u),De&&Te[r]&&(Te[r].style.opacity=u)}let Jt,sn,Sn,Jn={focus:!0};function Lu(r){if(r!=Sn){let u=r==null,
f=$t.alpha!=1;v.forEach((p,g)=>{if(l==1||g>0){let y=u||g==0||g==r;p._focus=u?null:y,f&&Au(g,y?1:$t.alpha)}}),Sn=r,f&&qn()}}De&&$n&&et(Ci,ce,r=>{H._lock||(yn(r),Sn!=null&&It(null,Jn,!0,Re.setSeries))});
function zt(r,u,f){let p=x[u];f&&(r=r/ue-(p.ori==1?Ne:_e));let g=J;p.ori==1&&(g=O,r=g-r),p.dir==-1&&(r=g-r);let y=p._min,S=p._max,C=r/g,T=y+(S-y)*C,R=p.distr;return R==3?co(10,T):R==4?jc(T,p.asinh):R==
100?p.bwd(T):T}function Ru(r,u){let f=zt(r,F,u);return Ot(f,t[0],$e,Ie)}o.valToIdx=r=>Ot(r,t[0]),o.posToIdx=Ru,o.posToVal=zt,o.valToPos=(r,u,f)=>x[u].ori==0?s(r,x[u],f?it:J,f?ft:0):a(r,x[u],f?Lt:O,f?vt:
0),o.setCursor=(r,u,f)=>{be=r.left,xe=r.top,kn(null,u,f)};function ds(r,u){ve(Qn,io,we.left=r),ve(Qn,Fo,we.width=u)}function ms(r,u){ve(Qn,"top",we.top=r),ve(Qn,Bo,we.height=u)}let So=M.ori==0?ds:ms,ko=M.
ori==1?ds:ms;function Eu(){if(De&&X.live)for(let r=l==2?1:0;r<v.length;r++){if(r==0&&yt)continue;let u=X.values[r],f=0;for(let p in u)Bt[r][f++].firstChild.nodeValue=u[p]}}function ql(r,u){if(r!=null&&
(r.idxs?r.idxs.forEach((f,p)=>{pe[p]=f}):Jc(r.idx)||pe.fill(r.idx),X.idx=pe[0]),De&&X.live){for(let f=0;f<v.length;f++)(f>0||l==1&&!yt)&&Du(f,pe[f]);Eu()}St=!1,u!==!1&&Ue("setLegend")}o.setLegend=ql;function Du(r,u){
let f=v[r],p=r==0&&W==2?Rt:t[r],g;yt?g=f.values(o,r,u)??nn:(g=f.value(o,u==null?null:p[u],r,u),g=g==null?nn:{_:g}),X.values[r]=g}function kn(r,u,f){fs=be,ps=xe,[be,xe]=H.move(o,be,xe),H.left=be,H.top=
xe,Xe&&(Gn&&Kt(Gn,Be(be),0,J,O),jn&&Kt(jn,0,Be(xe),J,O));let p,g=$e>Ie;Jt=me,sn=null;let y=M.ori==0?J:O,S=M.ori==1?J:O;if(be<0||Ge==0||g){p=H.idx=null;for(let C=0;C<v.length;C++){let T=kt[C];T!=null&&
Kt(T,-10,-10,J,O)}$n&&It(null,Jn,!0,r==null&&Re.setSeries),X.live&&(pe.fill(p),St=!0)}else{let C,T,R;l==1&&(C=M.ori==0?be:xe,T=zt(C,F),p=H.idx=Ot(T,t[0],$e,Ie),R=D(t[0][p],M,y,0));let N=-10,B=-10,j=0,
ie=0,le=!0,ee="",q="";for(let $=l==2?1:0;$<v.length;$++){let ye=v[$],Me=pe[$],We=Me==null?null:l==1?t[$][Me]:t[$][1][Me],de=H.dataIdx(o,$,p,T),Pe=de==null?null:l==1?t[$][de]:t[$][1][de];if(St=St||Pe!=
We||de!=Me,pe[$]=de,$>0&&ye.show){let pt=de==null?-10:de==p?R:D(l==1?t[0][de]:t[$][0][de],M,y,0),tt=Pe==null?-10:G(Pe,l==1?x[ye.scale]:x[ye.facets[1].scale],S,0);if($n&&Pe!=null){let xt=M.ori==1?be:xe,
Et=He($t.dist(o,$,de,tt,xt));if(Et<Jt){let Vt=$t.bias;if(Vt!=0){let dt=zt(xt,ye.scale),Ct=Pe>=0?1:-1,Dt=dt>=0?1:-1;Dt==Ct&&(Dt==1?Vt==1?Pe>=dt:Pe<=dt:Vt==1?Pe<=dt:Pe>=dt)&&(Jt=Et,sn=$)}else Jt=Et,sn=$}}
if(St||In){let xt,Et;M.ori==0?(xt=pt,Et=tt):(xt=tt,Et=pt);let Vt,dt,Ct,Dt,Ut,nt,mt=!0,xn=Ye.bbox;if(xn!=null){mt=!1;let ot=xn(o,$);Ct=ot.left,Dt=ot.top,Vt=ot.width,dt=ot.height}else Ct=xt,Dt=Et,Vt=dt=
Ye.size(o,$);if(nt=Ye.fill(o,$),Ut=Ye.stroke(o,$),In)$==sn&&Jt<=$t.prox&&(N=Ct,B=Dt,j=Vt,ie=dt,le=mt,ee=nt,q=Ut);else{let ot=kt[$];ot!=null&&(zn[$]=Ct,Vn[$]=Dt,Ei(ot,Vt,dt,mt),Li(ot,nt,Ut),Kt(ot,Pt(Ct),
Pt(Dt),J,O))}}}}if(In){let $=$t.prox,ye=Sn==null?Jt<=$:Jt>$||sn!=Sn;if(St||ye){let Me=kt[0];Me!=null&&(zn[0]=N,Vn[0]=B,Ei(Me,j,ie,le),Li(Me,ee,q),Kt(Me,Pt(N),Pt(B),J,O))}}}if(we.show&&ln)if(r!=null){let[
C,T]=Re.scales,[R,N]=Re.match,[B,j]=r.cursor.sync.scales,ie=r.cursor.drag;if(ze=ie._x,Ve=ie._y,ze||Ve){let{left:le,top:ee,width:q,height:$}=r.select,ye=r.scales[B].ori,Me=r.posToVal,We,de,Pe,pt,tt,xt=C!=
null&&R(C,B),Et=T!=null&&N(T,j);xt&&ze?(ye==0?(We=le,de=q):(We=ee,de=$),Pe=x[C],pt=D(Me(We,B),Pe,y,0),tt=D(Me(We+de,B),Pe,y,0),So(Ft(pt,tt),He(tt-pt))):So(0,y),Et&&Ve?(ye==1?(We=le,de=q):(We=ee,de=$),
Pe=x[T],pt=G(Me(We,j),Pe,S,0),tt=G(Me(We+de,j),Pe,S,0),ko(Ft(pt,tt),He(tt-pt))):ko(0,S)}else Kl()}else{let C=He(fs-us),T=He(ps-cs);if(M.ori==1){let j=C;C=T,T=j}ze=je.x&&C>=je.dist,Ve=je.y&&T>=je.dist;
let R=je.uni;R!=null?ze&&Ve&&(ze=C>=R,Ve=T>=R,!ze&&!Ve&&(T>C?Ve=!0:ze=!0)):je.x&&je.y&&(ze||Ve)&&(ze=Ve=!0);let N,B;ze&&(M.ori==0?(N=Kn,B=be):(N=Yn,B=xe),So(Ft(N,B),He(B-N)),Ve||ko(0,S)),Ve&&(M.ori==1?
(N=Kn,B=be):(N=Yn,B=xe),ko(Ft(N,B),He(B-N)),ze||So(0,y)),!ze&&!Ve&&(So(0,0),ko(0,0))}if(je._x=ze,je._y=Ve,r==null){if(f){if(Cs!=null){let[C,T]=Re.scales;Re.values[0]=C!=null?zt(M.ori==0?be:xe,C):null,
Re.values[1]=T!=null?zt(M.ori==1?be:xe,T):null}Co(gr,o,be,xe,J,O,p)}if($n){let C=f&&Re.setSeries,T=$t.prox;Sn==null?Jt<=T&&It(sn,Jn,!0,C):Jt>T?It(null,Jn,!0,C):sn!=Sn&&It(sn,Jn,!0,C)}}St&&(X.idx=p,ql()),
u!==!1&&Ue("setCursor")}let an=null;Object.defineProperty(o,"rect",{get(){return an==null&&xo(!1),an}});function xo(r=!1){r?an=null:(an=k.getBoundingClientRect(),Ue("syncRect",an))}function hs(r,u,f,p,g,y,S){
H._lock||ln&&r!=null&&r.movementX==0&&r.movementY==0||(Gl(r,u,f,p,g,y,S,!1,r!=null),r!=null?kn(null,!0,!0):kn(u,!0,!1))}function Gl(r,u,f,p,g,y,S,C,T){if(an==null&&xo(!1),yn(r),r!=null)f=r.clientX-an.
left,p=r.clientY-an.top;else{if(f<0||p<0){be=-10,xe=-10;return}let[R,N]=Re.scales,B=u.cursor.sync,[j,ie]=B.values,[le,ee]=B.scales,[q,$]=Re.match,ye=u.axes[0].side%2==1,Me=M.ori==0?J:O,We=M.ori==1?J:O,
de=ye?y:g,Pe=ye?g:y,pt=ye?p:f,tt=ye?f:p;if(le!=null?f=q(R,le)?c(j,x[R],Me,0):-10:f=Me*(pt/de),ee!=null?p=$(N,ee)?c(ie,x[N],We,0):-10:p=We*(tt/Pe),M.ori==1){let xt=f;f=p,p=xt}}T&&(u==null||u.cursor.event.
type==gr)&&((f<=1||f>=J-1)&&(f=Pn(f,J)),(p<=1||p>=O-1)&&(p=Pn(p,O))),C?(us=f,cs=p,[Kn,Yn]=H.move(o,f,p)):(be=f,xe=p)}let jl={width:0,height:0,left:0,top:0};function Kl(){Qo(jl,!1)}let _s,gs,bs,ws;function ys(r,u,f,p,g,y,S){
ln=!0,ze=Ve=je._x=je._y=!1,Gl(r,u,f,p,g,y,S,!0,!1),r!=null&&(et(br,kr,vs,!1),Co(ki,o,Kn,Yn,J,O,null));let{left:C,top:T,width:R,height:N}=we;_s=C,gs=T,bs=R,ws=N}function vs(r,u,f,p,g,y,S){ln=je._x=je._y=
!1,Gl(r,u,f,p,g,y,S,!1,!0);let{left:C,top:T,width:R,height:N}=we,B=R>0||N>0,j=_s!=C||gs!=T||bs!=R||ws!=N;if(B&&j&&Qo(we),je.setScale&&B&&j){let ie=C,le=R,ee=T,q=N;if(M.ori==1&&(ie=T,le=N,ee=C,q=R),ze&&
rn(F,zt(ie,F),zt(ie+le,F)),Ve)for(let $ in x){let ye=x[$];$!=F&&ye.from==null&&ye.min!=me&&rn($,zt(ee+q,$),zt(ee,$))}Kl()}else H.lock&&(H._lock=!H._lock,kn(u,!0,r!=null));r!=null&&(Fn(br,kr),Co(br,o,be,
xe,J,O,null))}function Nu(r,u,f,p,g,y,S){if(H._lock)return;yn(r);let C=ln;if(ln){let T=!0,R=!0,N=10,B,j;M.ori==0?(B=ze,j=Ve):(B=Ve,j=ze),B&&j&&(T=be<=N||be>=J-N,R=xe<=N||xe>=O-N),B&&T&&(be=be<Kn?0:J),
j&&R&&(xe=xe<Yn?0:O),kn(null,!0,!0),ln=!1}be=-10,xe=-10,pe.fill(null),kn(null,!0,!0),C&&(ln=C)}function Ss(r,u,f,p,g,y,S){H._lock||(yn(r),Ll(),Kl(),r!=null&&Co(Ti,o,be,xe,J,O,null))}function ks(){L.forEach(
mp),Al(o.width,o.height,!0)}Rn(gl,uo,ks);let Zn={};Zn.mousedown=ys,Zn.mousemove=hs,Zn.mouseup=vs,Zn.dblclick=Ss,Zn.setSeries=(r,u,f,p)=>{let g=Re.match[2];f=g(o,u,f),f!=-1&&It(f,p,!0,!1)},Xe&&(et(ki,k,
ys),et(gr,k,hs),et(xi,k,r=>{yn(r),xo(!1)}),et(Ci,k,Nu),et(Ti,k,Ss),Rr.add(o),o.syncRect=xo);let Jo=o.hooks=e.hooks||{};function Ue(r,u,f){zl?vo.push([r,u,f]):r in Jo&&Jo[r].forEach(p=>{p.call(null,o,u,
f)})}(e.plugins||[]).forEach(r=>{for(let u in r.hooks)Jo[u]=(Jo[u]||[]).concat(r.hooks[u])});let xs=(r,u,f)=>f,Re=Ee({key:null,setSeries:!1,filters:{pub:Bi,sub:Bi},scales:[F,v[1]?v[1].scale:null],match:[
Hi,Hi,xs],values:[null,null]},H.sync);Re.match.length==2&&Re.match.push(xs),H.sync=Re;let Cs=Re.key,Yl=Na(Cs);function Co(r,u,f,p,g,y,S){Re.filters.pub(r,u,f,p,g,y,S)&&Yl.pub(r,u,f,p,g,y,S)}Yl.sub(o);
function Ou(r,u,f,p,g,y,S){Re.filters.sub(r,u,f,p,g,y,S)&&Zn[r](null,u,f,p,g,y,S)}o.pub=Ou;function Fu(){Yl.unsub(o),Rr.delete(o),hn.clear(),Tr(gl,uo,ks),m.remove(),ce?.remove(),Ue("destroy")}o.destroy=
Fu;function Ql(){Ue("init",e,t),ts(t||e.data,!1),z[F]?Vl(F,z[F]):Ll(),Wo=we.show&&(we.width>0||we.height>0),wn=St=!0,Al(e.width,e.height)}return v.forEach(Xr),L.forEach(mu),n?n instanceof HTMLElement?
(n.appendChild(m),Ql()):n(o,Ql):Ql(),o}Ke.assign=Ee;Ke.fmtNum=Hr;Ke.rangeNum=bl;Ke.rangeLog=vl;Ke.rangeAsinh=Fr;Ke.orient=Dn;Ke.pxRatio=ue;Ke.join=lf;Ke.fmtDate=Ir,Ke.tzDate=_f;Ke.sync=Na;{Ke.addGap=Zf,
Ke.clipGaps=xl;let e=Ke.paths={points:Ia};e.linear=Va,e.stepped=tp,e.bars=np,e.spline=lp}var hp=/^holdfast_protocol_(requests_total|errors_total|request_duration_seconds_bucket)\{(.*)\} (\S+)$/gm,Ga=()=>({requests:0,errors:0,buckets:new Map});function ja(e,t){let n=new Map;for(let[,o,l,s]of e.
matchAll(hp)){let a=/\bprotocol="([^"]*)"/.exec(l)[1],c=n.get(a)??Ga();if(n.set(a,c),o==="requests_total")c.requests+=Number(s);else if(o==="errors_total")c.errors+=Number(s);else{let d=Number(/\ble="([^"]*)"/.
exec(l)[1].replace("Inf","Infinity"));c.buckets.set(d,(c.buckets.get(d)??0)+Number(s))}}return n.delete("http"),{seconds:t,protocols:n}}function Ka(e,t){let n=new Map;for(let[o,l]of t.protocols){let s=e.
protocols.get(o)??Ga(),a=d=>(l[d]-s[d])/(t.seconds-e.seconds);if(l.requests===0||a("requests")<0||a("errors")<0)continue;let c=[...l.buckets].map(([d,m])=>({bound:d,count:m-(s.buckets.get(d)??0)}));n.
set(o,{requests:a("requests"),errors:a("errors"),p99:_p(.99,c)})}return{seconds:t.seconds,protocols:n}}function _p(e,t){let n=e*(t.at(-1)?.count??0);if(n<=0)return null;let o=t.findIndex(({count:a})=>a>=
n),[l,s]=[t[o-1]??{bound:0,count:0},t[o]];return s.bound===1/0?l.bound:l.bound+(s.bound-l.bound)*(n-l.count)/(s.count-l.count)}var gp=2e3,bp=300,wp=30,Ja=160,Ya=["#0d9488","#6366f1","#e08a00","#db4a8c","#2b95e0","#65a30d","#a855f7","#e2553d","#a1784a","#7c8798"],Qa={stroke:"#7c8798",font:"11px Inter, system-ui, sans-serif",ticks:{
show:!1},grid:{stroke:"#7c879826",width:1}};async function yp(e,t){let n=ja(await ar("metrics",e),Date.now()/1e3);return{reading:n,samples:t?[...t.samples,Ka(t.reading,n)].slice(-bp):[]}}function Za(){
let e=Zt("metrics",yp,gp);return i(Le,{loaded:e,children:({samples:t})=>i("div",{class:"columns",children:[i(jr,{title:"Requests per second",samples:t,figure:"requests",format:eo}),i(jr,{title:"Latenc\
y, 99th percentile",samples:t,figure:"p99",format:to}),i(jr,{title:"Errors per second",samples:t,figure:"errors",format:eo})]})})}function jr({title:e,samples:t,figure:n,format:o}){let l=ht(null),s=ht(
null),[a,c]=ge(null),d=[...new Set(t.flatMap(h=>[...h.protocols.keys()].sort()))],m=d.map(h=>t.map(b=>b.protocols.get(h)?.[n]??null));Ao(()=>{let h={setCursor:[k=>c(k.cursor.idx)]},b=s.current=new Ke(
{...vp(d,o),hooks:h},[],l.current),w=new ResizeObserver(([{contentRect:k}])=>b.setSize({width:k.width,height:Ja}));return w.observe(l.current),()=>{w.disconnect(),b.destroy()}},[d.join()]),Ao(()=>s.current.
setData([t.map(h=>h.seconds),...m]),[t]);let _=m.map(h=>h.at(a??-1)??null);return i(re,{title:e,tools:i("small",{children:["node ",ut().node," only"]}),children:[i("div",{class:"chart",ref:l,"aria-hid\
den":"true"}),i("ul",{class:"legend",children:[d.length===0&&i("li",{children:t.length===0?"Measuring\u2026":"No requests yet"}),_.map((h,b)=>i("li",{children:[i("i",{style:{background:Kr(b)}}),d[b],"\
 ",i("b",{children:h===null?"\u2013":o(h)})]}))]})]})}var Kr=e=>Ya[e%Ya.length];function vp(e,t){return{width:300,height:Ja,legend:{show:!1},cursor:{y:!1,drag:{x:!1}},scales:{x:{range:({data:[o=[]]})=>{
let l=o[o.length-1]??Date.now()/1e3;return[Math.min(o[0]??l,l-wp),l]}},y:{range:(o,l,s)=>[0,s*1.15||1]}},axes:[{...Qa,size:26,space:75,values:"{HH}:{mm}:{ss}",grid:{show:!1}},{...Qa,size:54,values:(o,l)=>l.
map(t)}],series:[{},...e.map((o,l)=>({stroke:Kr(l),width:1.75,points:{show:!0,size:3,fill:Kr(l)}}))]}}var Sp=5e3;function Xa(){let e=Zt("moves",t=>Promise.all([Wt("tables",t),Wt("topics",t)]),Sp);return i(re,{title:"Moves",children:i(Le,{loaded:e,children:([{keyspaces:t},n])=>i(Oe,{titles:["Data","Sta\
te","Progress","Time left"],rows:[...t.filter(({stage:o})=>o).map(kp),...xp(n)],empty:"No data is moving between nodes."})})})}function kp({name:e,stage:t,copied:n,ranges:o,seconds_left:l,waits_for:s}){
return[`Keyspace ${e}`,s.length>0?`waits for node ${s.join(", ")}`:t,o>0?eu(n,o,"ranges copied"):"\u2013",l===null?"\u2013":oo(l)]}function xp({topics:e,volumes:t,ranges:n}){let o=(l,s,a,c)=>s>0?[[l,"\
moving",eu(a-s,a,`${c} in place`),"\u2013"]]:[];return[...e.flatMap(l=>o(`Topic ${l.name}`,l.moving,l.partitions,"partitions")),...o("Objects",t.filter(l=>l.moving).length,t.length,"volumes"),...o("SQ\
L",n.filter(l=>l.moving).length,n.length,"ranges")]}function eu(e,t,n){return i("label",{class:"gauge",children:[i("progress",{value:e,max:t}),e," of ",t," ",n]})}function tu({nodes:e,reports:t}){let o=e.toSorted((l,s)=>l.region.localeCompare(s.region)||l.zone.localeCompare(s.zone)).map(l=>{let s=t.find(a=>a.id===l.id);return[i(Y,{children:[i("span",{class:"mut\
ed",children:[l.region," /"]})," ",l.zone]}),i("strong",{children:["Node ",l.id]}),i(Cp,{...l}),i("code",{children:l.addresses.http??l.addresses.node}),s?.leaders??"\u2013",s?i(Tp,{...s}):"\u2013"]});
return i(Oe,{titles:["Zone","Node","State","Address","Leaders","Disk"],rows:o})}function Cp({alive:e,state:t}){return e?t==="member"?i(Ae,{tone:"good",children:"live"}):i(Ae,{tone:"warning",children:t}):
i(Ae,{tone:"bad",children:"down"})}function Tp({disk:e}){if(!e)return i(Y,{children:"in memory"});let{total_bytes:t,free_bytes:n}=e;return i("label",{class:"gauge",children:[i("progress",{max:t,value:t-
n}),Tt(n)," free of ",Tt(t)]})}var Yr=3e3;function nu(){let e=Je("status",Yr),t=Je("nodes",Yr),n=Je("backup",Yr),o=t.data?.nodes.filter(a=>a.state!=="gone"),l=e.data?.nodes??[],s=l.flatMap(a=>a.disk?.free_bytes??[]);return i(Y,{children:[
i(Ze,{title:"Overview",about:`The cluster as node ${ut().node} sees it.`}),i(Le,{loaded:e,children:a=>i(Mp,{...a})}),i("div",{class:"figures",children:[i(pn,{title:"Live nodes",value:o&&`${o.filter(a=>a.
alive).length} of ${o.length}`,about:o&&`In ${qt(new Set(o.map(a=>`${a.region}/${a.zone}`)).size,"zone")}`}),i(pn,{title:"Raft leaders",value:e.data&&oi(l.map(a=>a.leaders)),about:"On the nodes that a\
nswer"}),i(pn,{title:"Free space",value:s.length>0?Tt(Math.min(...s)):void 0,about:"On the node that has the least"}),i(fr,{report:n.data})]}),i(Za,{}),i(re,{title:"Nodes by zone",children:i(Le,{loaded:t,
children:()=>i(tu,{nodes:o,reports:l})})}),i(Xa,{})]})}function Mp({problems:[e,...t],warnings:n,advice:o}){let l=s=>s.length>0&&i("ul",{children:s.map(a=>i("li",{children:i(lo,{text:a})}))});return e?
i(jt,{tone:"bad",title:i(lo,{text:`the cluster is not healthy: ${e}`}),children:[l([...t,...n]),o.length>0&&i("strong",{children:"What to do"}),l(o)]}):i(jt,{tone:"good",title:"The cluster is healthy.",
children:l(n)})}function ou(){let{node:e,listeners:t}=ut(),n=Je("settings"),o=({name:l,value:s,default:a,range:[c,d],about:m})=>[i("div",{class:"prose",children:[i("code",{children:l}),i("p",{class:"muted",children:i(
lo,{text:m})})]}),i(Y,{children:[s," ",s!==a&&i(Ae,{children:"changed"})]}),a,i(Fe,{label:"Change",submit:({value:_})=>Qe(`settings/${l}/${_||"default"}`).then(n.reload),children:[i("label",{children:[
l,i("input",{name:"value",type:"number",min:c,max:d,placeholder:`${a}`})]}),i("small",{children:["From ",c," to ",d,". An empty field restores the default."]})]})];return i(Y,{children:[i(Ze,{title:"S\
ettings",about:"A change applies to all nodes, without a restart."}),i(re,{title:"Cluster-wide settings",children:i(Le,{loaded:n,children:({settings:l})=>i(Oe,{titles:["Setting","Value","Default",""],
rows:l.map(o)})})}),i(re,{title:`Listeners of node ${e}`,children:i(Oe,{titles:["Protocol","Address","TLS"],rows:t.map(({protocol:l,address:s,tls:a})=>[l,i("code",{children:s}),a])})})]})}var Pp=["select","modify","create","alter","drop","describe","authorize"],Ap={"data:postgresql:DATABASE/*":"SQL tables","keyspace:NAME":"CQL tables","data:kafka:topic/NAME":"a topic","data:kafka:group\
/NAME":"a consumer group","data:objects:BUCKET/*":"a bucket","znodes:/PATH":"znodes","keys:PREFIX*":"keys of etcd",cluster:"nodes, settings and metrics"};function Qr(){return i("label",{children:["Pas\
sword",i("input",{name:"password",type:"password",autocomplete:"new-password",required:!0})]})}function lu(e){let{name:t,login:n,superuser:o}=e.role,l=n?"This user has its own grants, and those of its\
 roles.":"The members of this role have its grants.",s=()=>e.change({drop_role:{name:t}}).then(()=>location.assign(_t("users")));return i(Y,{children:[i(Ze,{title:Ce(t),about:o?"A superuser may do eve\
rything.":l,children:[n&&i(Fe,{label:"Set password",submit:({password:a})=>Qe("access/password",{name:t,password:a}),children:i(Qr,{})}),i(Fe,{label:"Drop",kind:"danger",submit:s,children:i("p",{children:[
Ce(t)," will be dropped, and lose its grants, connections and locks."]})})]}),i(Lp,{...e}),i(Rp,{...e})]})}function Lp({role:e,change:t}){let o=i(Fe,{label:"Grant",kind:"primary",submit:async({resource:s,
...a})=>{let c=Object.keys(a);if(c.length===0)throw new Error("Choose at least one permission.");await t({grant:{role:e.name,resource:s,permissions:c}})},children:[i("label",{children:["Resource",i("i\
nput",{name:"resource",required:!0})]}),i("small",{children:Object.entries(Ap).map(([s,a])=>i("p",{children:[i("code",{children:s})," \u2013 ",a]}))}),i("div",{class:"row",children:Pp.map(s=>i("label",
{class:"row",children:[i("input",{type:"checkbox",name:s}),s]}))})]}),l=e.grants.map(({resource:s,permissions:a})=>[i("code",{class:"clipped",children:Ce(s)}),i("div",{class:"row",children:a.map(c=>i(
Ae,{children:c.toLowerCase()}))}),i(Fe,{label:"Revoke",kind:"danger",submit:()=>t({revoke:{role:e.name,resource:s,permissions:a}}),children:i("p",{children:Ce(`${e.name} will lose its own permissions \
on ${s}.`)})})]);return i(re,{title:"Grants",tools:o,children:i(Oe,{titles:["Resource","Permissions",""],rows:l,empty:"No grants."})})}function Rp({role:{name:e,member_of:t},roles:n,change:o}){let l=n.
filter(({name:c})=>c!==e&&!t.includes(c)),s=l.length>0&&i(Fe,{label:"Join role",submit:({role:c})=>o({grant_role:{role:c,member:e}}),children:i("label",{children:["Role",i("select",{name:"role",required:!0,
children:[i("option",{}),l.map(({name:c})=>i("option",{value:c,children:Ce(c)}))]})]})}),a=t.map(c=>[i("a",{class:"clipped",href:_t("users",c),children:Ce(c)}),i(Fe,{label:"Leave",kind:"danger",submit:()=>o(
{revoke_role:{role:c,member:e}}),children:i("p",{children:Ce(`${e} will lose the grants of ${c}.`)})})]);return i(re,{title:"Member of",tools:s,children:i(Oe,{titles:["Role",""],rows:a,empty:"No roles\
."})})}function ru({selected:e}){let{user:t}=ut(),n=Je("access"),o=c=>Qe("access",c).then(n.reload),l=n.data?.roles??[],s=l.find(c=>c.name===e);return s?i(lu,{role:s,roles:l,change:o}):i(Y,{children:[i(Ze,{title:"\
Users and grants",about:"A user has the same name, password and grants in all protocols.",children:[i(Fe,{label:"Add role",submit:({name:c})=>o({create_role:{name:c}}),children:i("label",{children:["N\
ame",i("input",{name:"name",required:!0})]})}),i(Fe,{label:"Add user",kind:"primary",submit:async({name:c,password:d,superuser:m})=>{await o({create_role:{name:c,login:!0,superuser:!!m}}),await Qe("ac\
cess/password",{name:c,password:d}).catch(_=>{throw new Error(`The user was added without a password: ${_.message}`)})},children:[i("label",{children:["Name",i("input",{name:"name",autocomplete:"off",
required:!0})]}),i(Qr,{}),i("label",{class:"row",children:[i("input",{name:"superuser",type:"checkbox"}),"Superuser, who may do everything"]})]})]}),!t&&i(jt,{tone:"warning",title:"This node does not \
ask for a login.",children:i("p",{children:["Start it with ",i("code",{children:"--set auth.required=true"})," to apply the grants to all clients."]})}),i(re,{title:"Users and roles",children:i(Le,{loaded:n,
children:()=>i(Oe,{titles:["Name","Kind","Member of","Own grants"],rows:l.map(Ep),empty:"No users yet."})})})]})}function Ep(e){return[i("a",{class:"clipped",href:_t("users",e.name),children:Ce(e.name)}),
i(Ae,{children:e.superuser?"superuser":e.login?"user":"role"}),i("span",{class:"clipped",children:Ce(e.member_of.join(", "))||"\u2013"}),e.superuser?"everything":qt(e.grants.length,"resource")]}function Dp(e){let t=[{name:"overview",title:"Overview",icon:"pulse",show:()=>i(nu,{})},{name:"backups",title:"Restore points",icon:"clock",show:()=>i(si,{})},{name:"settings",title:"Settings",icon:"s\
liders",show:()=>i(ou,{})}],n=fi.filter(o=>e.models.includes(o.protocol));return{...e.may_describe_cluster&&{Cluster:t},Data:n.map(o=>({...o,show:l=>i(bi,{model:o,path:l},o.name)})),Access:[{name:"use\
rs",title:"Users and grants",icon:"user",show:([o])=>i(ru,{selected:o})}]}}function su(){let e=ut(),t=ai(),[n,...o]=t,[l,s]=ge(!1),a=ht(null),c=Dp(e),d=Object.values(c).flat().find(m=>!n||m.name===n);
return Xn(()=>{document.title=`${d?.title??"No such page"} \xB7 Holdfast`,s(!1),a.current.focus({preventScroll:!0}),scrollTo(0,0)},[t]),i("div",{class:"shell",children:[i("aside",{class:l?"open":"",children:[
i("header",{children:[i(fn,{}),i("button",{class:"menu","aria-expanded":l,onClick:()=>s(!l),children:"Menu"})]}),i("nav",{"aria-label":"Pages",children:Object.entries(c).map(([m,_])=>i("div",{children:[
i("p",{children:m}),_.map(h=>i("a",{href:_t(h.name),"aria-current":h===d&&"page",children:[i(Gt,{name:h.icon}),h.title]}))]}))}),i("footer",{children:[i(cl,{}),e.user&&i("button",{onClick:ti,children:[
i(Gt,{name:"user"}),i("span",{class:"clipped",children:["Log out ",e.user]})]}),i("small",{children:["Node ",e.node," \xB7 version ",e.version]})]})]}),i("main",{ref:a,tabIndex:-1,children:d?.show(o)??
i(Ze,{title:"No such page",about:"This page does not exist, or you may not see it."})})]})}var Np=2e3,Op=5e3;function Fp(){let{data:e,error:t,reload:n}=Zt("session",()=>Wt("session",AbortSignal.timeout(Op)),Np),o=ht(null),l=e||t?.status===401;l&&(o.current={answer:e,time:new Date});let{answer:s,
time:a}=o.current??{},c=s&&"demo"in s;return i(Y,{children:[t&&!l&&i(Bp,{subject:c?"The demo":"The node",since:a}),i("div",{hidden:!l,children:[a&&!s&&i(ri,{onLogin:n}),c&&i(li,{}),s&&!c&&i(cr.Provider,
{value:s,children:i(su,{})})]})]})}function Bp({subject:e,since:t}){return i("main",{class:"centered",children:[i(fn,{}),i(jt,{tone:"bad",title:`${e} at ${location.host} does not answer.`,children:[t&&
i("p",{children:["Its last answer came at ",t.toLocaleTimeString(),". Its figures are outdated, so they are hidden."]}),i("p",{children:"This page keeps trying. In a cluster, every other node serves t\
he console too."})]})]})}$s(i(Fp,{}),document.getElementById("console"));})();
